// The part of the seam that works at any member: how a node reads the states that the layer keeps in logs
// (decision 65). `layer/layer.ts` exports it to the layer.

import type { MapReads } from "../../log/state-machine/reads.ts";
import type { LogId } from "../../log/types.ts";
import type { Grant } from "../../protocol/auth/grant.ts";
import type { Viewer } from "../../protocol/sessions/protocol.ts";

/**
 * Reads handlers' states for live readers, at any member. `logs` has whole committed transactions only. No
 * method may write, or run the application's code.
 */
export interface LayerStates {
  /** Whether this node's code has such a state, and lets the grant follow it. */
  allows(grant: Grant, handler: string, name: string): boolean;
  /** Changes if any state may look different, although nothing in its log has changed. */
  deployment(logs: MapReads): string;
  /** `log` is the living incarnation of `name`, or null if there is none yet. */
  read(logs: MapReads, handler: string, name: string, log: LogId | null): CommittedState;
}

export interface CommittedState {
  /** The index of the entry that last changed it or the code that shows it, or 0. */
  readonly changedAt: number;
  /** The size of what was read. */
  readonly bytes: number;
  /** Viewers who see the same get the same object. Null if the viewer may not follow it any more. */
  shownTo(viewer: Viewer): ShownState | null;
}

export interface ShownState {
  /** A reader gets a message whenever this changes. It has at most 50 characters. */
  readonly tag: string;
  /** Encodes the members of a JSON object. Null if the reader must ask the Worker for them. */
  readonly members: (() => string) | null;
}

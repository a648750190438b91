/**
 * Wraps the Raft core as a function from a state and an input to a new state. States are immutable, so the
 * search can branch from any of them.
 */

import type { Configuration } from "../../../src/raft/configuration.ts";
import type { Message } from "../../../src/raft/messages.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { mayWriteAfterSend } from "../../../src/raft/ready.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { both, Disk, type Image, type Outputs } from "../../support/raft/disk.ts";
import { bytesOf } from "../../support/raft/entries.ts";
import { compactAll } from "./snapshots.ts";
import { atOnce, type Core, electionDue, heartbeatDue, options, rebase, silentFor } from "./time.ts";
import { proposeTransaction } from "./transactions.ts";

/** All that makes a difference about one node, as an immutable value. */
export interface NodeState {
  readonly core: Core;
  readonly written: Image;
  readonly durable: Image;
  /**
   * Outputs that wait until `written` is durable. Empty if no write is unfinished. For a leader's messages
   * see `mayWriteAfterSend`.
   */
  readonly held: Outputs;
  readonly isWriting: boolean;
}

/** An event at a node. */
export type Input =
  | { readonly kind: "deliver"; readonly message: Message }
  | { readonly kind: "propose"; readonly command: string }
  | { readonly kind: LocalKind };

/** Events that need no input from outside. For the first three see `time.ts`. */
export const localKinds = [
  "election timeout",
  "silence",
  "heartbeat",
  "sync",
  "transaction",
  "read",
  "crash",
  "rest",
  "delegation",
  "writing read",
  "compaction",
  "failed calls",
] as const;
export type LocalKind = (typeof localKinds)[number];

export interface Applied {
  readonly node: NodeState;
  readonly out: Outputs;
}

const nothing: Outputs = { messages: [], reads: [] };

/** A node that has just started from its disk. */
export function boot(id: NodeId, image: Image, configuration: Configuration): NodeState {
  const core = coreOf(start(id, new Disk(image), configuration), atOnce);
  return { core, written: image, durable: image, held: nothing, isWriting: false };
}

const start = (id: NodeId, disk: Disk, configuration: Configuration): Raft =>
  disk.boot({ id, options, configuration, random: () => 0 }, atOnce);

/** The state of a node after one input, and the messages that leave it. The real core decides. */
export function apply(node: NodeState, input: Input): Applied {
  switch (input.kind) {
    case "deliver":
      return run(node, atOnce, (raft) => raft.step(input.message, atOnce));
    case "propose":
      return run(node, atOnce, (raft) => {
        raft.wake(atOnce);
        raft.propose(bytesOf(input.command));
      });
    case "transaction":
      // A leader writes a transaction before it sends it, so its messages wait for the disk.
      return run({ ...node, isWriting: true }, atOnce, proposeTransaction);
    case "read":
      return run(node, atOnce, (raft) => {
        raft.wake(atOnce);
        raft.read(toIndex(0));
      });
    case "writing read":
      return run(node, atOnce, (raft) => {
        raft.wake(atOnce);
        raft.read(toIndex(0), null, true);
        raft.writeForReads();
      });
    case "compaction":
      return run(node, atOnce, compactAll);
    case "failed calls":
      return run(node, atOnce, (raft) => {
        for (const id of node.core.configuration.voters) raft.unreachable(id);
      });
    case "delegation":
      return delegate(node);
    case "heartbeat":
      return run(node, heartbeatDue, (raft) => raft.tick(heartbeatDue));
    case "election timeout":
      return run(node, electionDue, (raft) => {
        // Somebody needed a leader. A suspicion has the same effect as the timeout.
        raft.wake(atOnce);
        raft.tick(electionDue);
      });
    case "rest":
      return run(node, atOnce, lengthenSilence, true);
    case "silence":
      return { node: silenced(node), out: nothing };
    case "sync":
      return sync(node);
    case "crash":
      return { node: boot(node.core.id, node.durable, node.core.configuration), out: nothing };
  }
}

/** Like `apply`, with a disk that writes instantly. */
export function applyDurably(node: NodeState, input: Input): Applied {
  let applied = apply(node, input);
  while (applied.node.isWriting) {
    const synced = sync(applied.node);
    applied = { node: synced.node, out: both(applied.out, synced.out) };
  }
  return applied;
}

/** The messages leave at once, even during a write: the rule must not depend on the output gate. */
function delegate(node: NodeState): Applied {
  const messages: Message[] = [];
  const applied = run(node, atOnce, (raft) => {
    messages.push(
      ...node.core.configuration.voters.flatMap((id) => raft.delegateCommit(id, toIndex(0)) ?? []),
    );
  });
  return { ...applied, out: both(applied.out, { messages, reads: [] }) };
}

/** Peers that have not answered recently were not heard for a very long time. */
function lengthenSilence({ state: { role } }: Raft): void {
  if (role.name === "leader") for (const progress of role.peers.values()) progress.heardAt = progress.ackedAt;
}

function silenced(node: NodeState): NodeState {
  const core = structuredClone(node.core);
  rebase(core, silentFor);
  return { ...node, core };
}

/** All writes are durable: messages that waited leave, and the core is notified. */
function sync(node: NodeState): Applied {
  const settled = { ...node, durable: node.written, held: nothing, isWriting: false };
  const { node: after, out } = run(settled, atOnce, (raft) => raft.durable(raft.writePosition(), atOnce));
  return { node: after, out: both(node.held, out) };
}

function run(node: NodeState, now: number, act: (raft: Raft, disk: Disk) => void, maySleep = false): Applied {
  const disk = new Disk(node.written);
  const raft = start(node.core.id, disk, node.core.configuration);
  Object.assign(raft.state, structuredClone(node.core));
  act(raft, disk);
  const { writes, ...out } = disk.endCycle(raft, now, maySleep);
  const isWriting = node.isWriting || writes.length > 0 || raft.awaitsOwnCopy;
  const after = { core: coreOf(raft, now), written: disk.written, durable: node.durable, isWriting };
  if (!isWriting) return { node: { ...after, held: nothing }, out };
  // What is sent after an unfinished write waits for it.
  const isHeld = node.isWriting || raft.state.role.name !== "leader" || !writes.every(mayWriteAfterSend);
  if (isHeld) return { node: { ...after, held: both(node.held, out) }, out: nothing };
  const { messages, reads } = out;
  return { node: { ...after, held: { messages: [], reads } }, out: { messages, reads: [] } };
}

function coreOf(raft: Raft, now: number): Core {
  const { options: _options, log, map, continues, random, base, effects, ...rest } = raft.state;
  const core: Core = structuredClone(rest);
  rebase(core, now);
  return core;
}

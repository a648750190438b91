/**
 * Reads states for their live readers (decision 65). Unlike the rest of this folder, it runs at any member,
 * and sees only what is committed.
 *
 * A node sends a state only if the Worker would answer a read with just the same. In every other case it
 * signals the change, and leaves the answer to the Worker: a migration, the initial state, or a refusal.
 */

import { utf8ToBytes } from "@noble/hashes/utils.js";
import { fingerprintOf } from "../../log/fingerprint.ts";
import type { MapReads } from "../../log/state-machine/reads.ts";
import type { LogId } from "../../log/types.ts";
import type { CommittedState, LayerStates, ShownState } from "../../node/layer/layer.ts";
import type { Grant } from "../../protocol/auth/grant.ts";
import { mapKeys } from "../map/map-keys.ts";
import type { StoredState } from "../rules/app-state.ts";
import type { Declaration } from "../rules/invocation.ts";
import { handlerKeys, sourceKeys } from "../rules/keys.ts";
import { handlesLog } from "../rules/plan.ts";
import type { LogCursor } from "../rules/state.ts";
import { hasCurrentShape, isViewAgreed, viewHashesOf, viewHashOf } from "../rules/views.ts";
import { type VisibleFields, visibleFields, visibleState } from "../wire/exposure.ts";
import type { HandlerHost } from "./host.ts";

export class CommittedStates implements LayerStates {
  readonly #app: HandlerHost;

  constructor(app: HandlerHost) {
    this.#app = app;
  }

  allows(grant: Grant, handler: string, name: string): boolean {
    return fieldsFor(grant, this.#declaration(handler, name), name) !== null;
  }

  deployment(logs: MapReads): string {
    return `${handlerKeys.version().get(logs)?.version} ${viewHashesOf(this.#app.declarations)}`;
  }

  read(logs: MapReads, handler: string, name: string, log: LogId | null): CommittedState {
    const declared = this.#declaration(handler, name);
    const { value: newest = null, version: deployedAt = 0 } = handlerKeys.version().get(logs) ?? {};
    const stored = log === null ? null : sourceKeys.state(handler, name).get(logs);
    const cursor = log === null ? null : mapKeys.cursors(log).at(handler).get(logs.map);
    const state = stored?.value.state;
    const view = declared ? viewHashOf(declared) : 0;
    const maySend =
      declared && state && cursor && isViewAgreed(newest, view) && isUsable(state, declared, logs);

    const knownVersion = newest?.version ?? 0;
    const changedAt = stored?.version ?? log ?? 0;
    // Suppose that outgoing code answers the read after a signal, and the state stays quiet. The reader must
    // ask again when a rollout ends the dispute, or a rollback begins one.
    const dispute = Number(newest?.dispute !== undefined);
    const signal = { tag: `${changedAt} ${view} ${knownVersion} ${dispute}`, members: null };
    const whole = maySend
      ? { tag: `${changedAt} ${view}`, members: () => membersOf(state.json, cursor) }
      : signal;
    let exposed: ShownState | undefined;

    return {
      // The read of an unused name has the index 0, so it would never count as newer than a deployment.
      changedAt: log === null ? 0 : Math.max(changedAt, deployedAt),
      bytes: state?.json.length ?? 0,
      shownTo({ grant, version = 0 }) {
        const fields = fieldsFor(grant, declared, name);
        if (fields === null) return null;
        // The code that opened this socket has not reached the shard yet, so nobody here knows its views.
        if (version > knownVersion) return signal;
        if (fields === "all" || !maySend) return whole;
        exposed ??= exposedPart(state, cursor, fields, view);
        return exposed;
      },
    };
  }

  #declaration(handler: string, log: string): Declaration | undefined {
    return this.#app.declarations.find((one) => one.name === handler && one.hasState && handlesLog(one, log));
  }
}

const fieldsFor = (grant: Grant, declared: Declaration | undefined, log: string): VisibleFields | null =>
  declared ? visibleFields(grant, log, declared.expose?.state ?? null) : null;

/**
 * The list of fields belongs to one shape. Suppose that `price` was the secret reserve in version 1, and is
 * the highest bid in version 2. The new list must not be applied to a state that is still of version 1.
 */
function isUsable(state: StoredState, { name, pattern, stateShape }: Declaration, logs: MapReads): boolean {
  const control = handlerKeys.controls().at(name).get(logs)?.value;
  const isAdmitted = control?.pattern === pattern && !control.isDeleted;
  return isAdmitted && !!stateShape && hasCurrentShape(state, stateShape.initial);
}

/**
 * The tag depends only on what the reader sees. Suppose that the highest sealed bid is a hidden field. A
 * message for each change of the state would tell all bidders which bids have raised it.
 */
function exposedPart(
  { json }: StoredState,
  cursor: LogCursor,
  fields: VisibleFields,
  view: number,
): ShownState {
  const visible = JSON.stringify(visibleState(JSON.parse(json), fields));
  return { tag: fingerprintOf(utf8ToBytes(`${view} ${visible}`)), members: () => membersOf(visible, cursor) };
}

function membersOf(state: string, { position, stateStart }: LogCursor): string {
  const start = stateStart ?? position;
  return `"state":${state},"position":${position}${start > 0 ? `,"start":${start}` : ""}`;
}

/** Removes a handler's keys: those of logs that a split has moved or that it has left, or all of them. */

import { deleteRange } from "../../../base/map-change.ts";
import { LAYER_LOG } from "../../../log/limits.ts";
import { coversAllSlots } from "../../../log/slot.ts";
import { mapKeys } from "../../map/map-keys.ts";
import { mayHaveData } from "../../rules/admission.ts";
import type { Declaration } from "../../rules/invocation.ts";
import { keyKindNamed, kindNames } from "../../rules/key-table.ts";
import { keyFor, logKeyPrefixes, parseLogKey, sourceKeys, sourcePrefix } from "../../rules/keys.ts";
import { commonPrefix } from "../../rules/pattern.ts";
import { handlesLog } from "../../rules/plan.ts";
import { blankCursor } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { removeKey } from "./key-writers.ts";
import type { HandlerStore } from "./store.ts";

/** The most keys or logs that one step covers. The node can do nothing else in the meantime. */
const PAGE_MAX = 200;

/** The next keys of a handler that belong to a log, in order. */
function logKeys({ store, handler }: Cursors, after: string | null): readonly string[] {
  const prefixes = logKeyPrefixes(handler).toSorted();
  return prefixes.flatMap((prefix) => store.keys(prefix, PAGE_MAX, after)).slice(0, PAGE_MAX);
}

/** Keeps its progress only in memory, so a new leader starts each pass again. */
export class Cleanup {
  readonly #store: HandlerStore;
  #moved: { readonly pass: string; readonly after: string | null } | null = null;
  /** By declaration, so that a pass starts again after a reload. */
  readonly #uncoveredTo = new WeakMap<Declaration, string>();
  readonly #deletedTo = new Map<string, string | null>();

  constructor(store: HandlerStore) {
    this.#store = store;
  }

  /** A handler that may still have keys of the other half of a split. */
  get #unclean(): Cursors | undefined {
    const store = this.#store;
    const { slots } = store;
    const all = coversAllSlots(slots) ? [] : store.handlers.map((handler) => store.cursorsOf(handler));
    return all.find(({ progress }) => progress.slots !== slots.until - slots.from);
  }

  get hasMoved(): boolean {
    return this.#unclean !== undefined;
  }

  /** Removes some keys of moved logs, which hold copies of records. Its commit brings the next step. */
  removeMoved(): void {
    const store = this.#store;
    const cursors = this.#unclean;
    if (cursors === undefined) return;
    const slots = store.slots.until - store.slots.from;
    const pass = `${cursors.handler} ${slots}`;
    store.save(cursors, () => {
      const page = logKeys(cursors, this.#moved?.pass === pass ? this.#moved.after : null);
      for (const key of page) {
        if (cursors.fillsTransaction) return;
        const parsed = parseLogKey(key);
        if (parsed !== null && !store.owns(parsed.log)) removeKey(cursors, parsed);
        this.#moved = { pass, after: key };
      }
      if (page.length === PAGE_MAX) return;
      for (const item of cursors.loaded.values()) if (!store.owns(item.log)) cursors.move(item, blankCursor);
      cursors.update({ slots });
    });
  }

  /**
   * Deletes some keys of a handler that is no longer in the code. Returns whether all are gone, or null if
   * the leader accepts no entry. The control goes last, so a half-deleted handler is still listed.
   */
  deleteSome(handler: string): boolean | null {
    const store = this.#store;
    const control = store.control(handler)?.value;
    if (control === undefined) return true;
    if (!control.isDeleted && !store.writeControl(handler, { ...control, isDeleted: true })) return null;
    if (this.#deletedTo.get(handler) !== null && !this.#deleteInLogs(handler)) return null;
    if (this.#deletedTo.get(handler) !== null) return false;
    const page = logKeys(store.cursorsOf(handler), null);
    store.timers.forgetHead();
    if (!page.every((key) => store.delete({ log: LAYER_LOG, key }))) return null;
    if (page.length === PAGE_MAX) return false;
    this.#deletedTo.delete(handler);
    if (!singleKeys(handler).every((key) => store.delete(key))) return null;
    const unprocessed = deleteRange(mapKeys.unprocessed(handler).all);
    return store.writeControl(handler, null, [unprocessed]) || null;
  }

  #deleteInLogs(handler: string): boolean {
    const store = this.#store;
    const { logs } = store.deps;
    const after = this.#deletedTo.get(handler) ?? "";
    const names = logs.names({ prefix: "", after, limit: PAGE_MAX });
    const cursors = logs.heads(names).flatMap(({ incarnation }) => {
      const key = mapKeys.cursors(incarnation.id).at(handler);
      return key.get(logs.map) === null ? [] : key.delete();
    });
    if (cursors.length > 0 && !store.writeControl(handler, store.controlOf(handler), cursors)) return false;
    let room = PAGE_MAX;
    for (const log of names) {
      const found = store.owns(log) ? store.keys(sourcePrefix(handler), room, null, log) : [];
      if (!found.every((key) => store.delete({ log, key }))) return false;
      room -= found.length;
      if (room === 0) return true;
      this.#deletedTo.set(handler, log);
    }
    if (names.length < PAGE_MAX) this.#deletedTo.set(handler, null);
    return true;
  }

  /**
   * Deletes some keys in the logs that a handler has left, and returns the same as `deleteSome`. Its former
   * patterns go last, so retention and other handlers wait until then.
   */
  deleteUncovered(cursors: Cursors, handler: Declaration): boolean | null {
    const store = this.#store;
    const control = store.controlOf(handler.name);
    if (control.formerPatterns.length === 0) return true;
    if (cursors.progress.scans.at(-1)?.pattern !== handler.pattern) return null;

    const after = this.#uncoveredTo.get(handler) ?? "";
    // Deleted logs count too, because their timers and dead letters outlive them.
    const names = store.deps.logs.knownNames({
      prefix: commonPrefix(control.formerPatterns),
      after,
      limit: PAGE_MAX,
    });
    let isDone = false;
    const isWritten = store.save(cursors, () => {
      let room = PAGE_MAX;
      for (const log of names) {
        const isLeft = mayHaveData(control, log) && !handlesLog(handler, log) && store.owns(log);
        if (isLeft) room -= deleteInLog(cursors, log, room);
        if (room < 0) return;
        this.#uncoveredTo.set(handler, log);
        if (cursors.fillsTransaction) return;
      }
      if (names.length === PAGE_MAX) return;

      isDone = true;
      this.#uncoveredTo.delete(handler);
      // If these logs ever come back, the handler must begin there as it does in any that it has not seen.
      cursors.update({ scans: cursors.progress.scans.slice(-1) });
      store.writeControl(handler.name, { ...control, formerPatterns: [] });
    });
    return isWritten ? isDone : null;
  }
}

/**
 * Deletes up to `room` of a handler's keys for one log. Returns how many it has found, which is more than
 * `room` if some are left. The state goes last and together with the cursor, because the handler may get
 * the log back at any time.
 */
function deleteInLog(cursors: Cursors, log: string, room: number): number {
  const { store, handler } = cursors;
  const state = sourceKeys.state(handler, log);
  const outliving = logKeyPrefixes(handler).flatMap((prefix) => store.keys(`${prefix}${log} `, room + 1));
  const own = store.keys(sourcePrefix(handler), room + 2, null, log).filter((key) => key !== state.key);
  const keys = [...outliving, ...own];
  for (const key of keys.slice(0, room)) {
    const logKey = parseLogKey(key);
    if (logKey === null) store.delete({ log, key });
    else removeKey(cursors, logKey);
  }
  if (keys.length > room) return keys.length;

  if (store.entry(state.key, log) !== null) store.delete(state);
  if (cursors.loaded.has(log) || cursors.find(log).pending !== null)
    cursors.move(cursors.load(log), blankCursor);
  const id = store.deps.logs.incarnation(log)?.id;
  const cursor = id === undefined ? [] : [mapKeys.cursors(id).at(handler).delete()];
  store.writeControl(handler, store.controlOf(handler), cursor);
  return keys.length;
}

/** The keys that a handler has once in each shard, except for its control. */
const singleKeys = (handler: string) =>
  kindNames.flatMap((kind) =>
    keyKindNamed(kind).owner === "handler" && kind !== "control" ? keyFor(kind, handler) : [],
  );

/**
 * The handlers' part of an erasure: it removes the copies in the keys that outlive a log (`key-table.ts`).
 *
 * An output belongs to its target, as if it had been appended at once. Suppose that an account has committed
 * a transfer, and is erased before the other shard has answered. The receiver must still get the money. So
 * outputs to erased logs go, and outputs from them to other logs stay.
 */

import { take } from "../../../log/state-machine/typed-keys.ts";
import type { ShardIndex } from "../../../log/types.ts";
import { type EraseRequest, erasureCovers, type RemovedCopies } from "../../../protocol/transport/erasure.ts";
import { keysWithOutputsTo } from "../../map/map-keys.ts";
import { mergeFences } from "../../rules/fences.ts";
import {
  handlerKeys,
  type LogKey,
  logKeyPrefixes,
  logOfKey,
  parseLogKey,
  pendingOutputsIn,
} from "../../rules/keys.ts";
import { type Output, timerId } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { removeKey } from "../metadata/key-writers.ts";
import type { HandlerStore } from "../metadata/store.ts";
import { readTimerNames } from "../metadata/timer-names.ts";
import type { TermContext } from "../term-context.ts";

/** Limits on one step. The node can do nothing else in the meantime. */
const KEYS_MAX = 200;
const BYTES_MAX = 1_048_576;

/** The position of an erasure that has passed the erased logs' own keys. */
const OTHER_LOGS = "others";

export function raiseFences(store: HandlerStore, fences: readonly ShardIndex[]): boolean {
  store.createLog();
  return store.put(handlerKeys.fences(), mergeFences(fences, store.deps.logs));
}

/**
 * One step of an erasure: removes the handlers' copies of the erased records. Returns null if the leader did
 * not accept all entries.
 */
export function removeCopies({ store, hold }: TermContext, request: EraseRequest): RemovedCopies | null {
  // Suppose that a backup has read a log just before its deletion, and reads this shard next. It must find
  // the outputs to that log here, or a restore would bring the log back without them.
  if (!hold.maySend()) return { keptOutputs: 0, obstacle: "hold", next: request.position };
  return new Step(store, request).removeCopies();
}

class Step {
  readonly #store: HandlerStore;
  readonly #request: EraseRequest;
  #keptOutputs = 0;

  constructor(store: HandlerStore, request: EraseRequest) {
    this.#store = store;
    this.#request = request;
  }

  #isErased(log: string): boolean {
    return erasureCovers(this.#request, log);
  }

  removeCopies(): RemovedCopies | null {
    const store = this.#store;
    const { position } = this.#request;
    let after = null as string | null;
    const isAccepted = store.transaction(() => {
      const all = store.handlers.map((handler) => store.cursorsOf(handler));
      after = this.#clearKeys();
      return all.filter(({ changedAt }) => changedAt !== null);
    });
    if (!isAccepted) return null;
    return { keptOutputs: this.#keptOutputs, next: after === null ? null : { ...position, after } };
  }

  /** Clears the next keys. Returns the position after them, or null at the end. */
  #clearKeys(): string | null {
    let room = KEYS_MAX;
    let bytes = 0;
    for (const { key, position } of this.#nextKeys()) {
      bytes += this.#clearKey(key, position !== OTHER_LOGS);
      room -= 1;
      if (room === 0 || bytes >= BYTES_MAX) return position;
    }
    return null;
  }

  /** The keys of the erased logs, and then those of other logs that have outputs for them. */
  *#nextKeys(): Generator<{ readonly key: string; readonly position: string }> {
    const store = this.#store;
    const { name, isPrefix, position } = this.#request;
    if (position.after !== OTHER_LOGS) for (const key of this.#ownKeys()) yield { key, position: key };
    // A key leaves the index when it is cleared, so each step reads that from the start.
    for (const key of take(keysWithOutputsTo(store.deps.logs.map, name, isPrefix), KEYS_MAX))
      yield { key, position: OTHER_LOGS };
  }

  *#ownKeys(): Generator<string> {
    const store = this.#store;
    const { name, position } = this.#request;
    const prefixes = store.handlers.flatMap(logKeyPrefixes);
    const current = prefixes.findIndex((prefix) => position.after.startsWith(prefix));
    for (const prefix of prefixes.slice(Math.max(0, current))) {
      const keys = store.keys(prefix + name, KEYS_MAX, prefix === prefixes[current] ? position.after : null);
      // The keys of `users/1` come before those of `users/10`.
      yield* keys.filter((key) => this.#isErased(logOfKey(key)));
    }
  }

  /** Returns the size of the key's value. */
  #clearKey(key: string, isOwn: boolean): number {
    const parsed = parseLogKey(key);
    const value = this.#store.entry(key)?.value;
    if (parsed === null || value === undefined) return 0;
    const { kind, handler, log } = parsed;
    const cursors = this.#store.cursorsOf(handler);
    if (this.#isNamedByNewLog(cursors, parsed)) return value.length;
    const outputs = pendingOutputsIn(parsed, value);
    if (isOwn) this.#countKept(log, outputs);

    const owners = outputs.length === 0 ? [log] : outputs.map((output) => output.log);
    // An outbox is a part of a cursor, and keeps its other outputs.
    if (kind === "pending") this.#clearOutbox(cursors, log, outputs);
    else if (owners.some((owner) => this.#isErased(owner))) removeKey(cursors, parsed);
    return value.length;
  }

  /**
   * Suppose that a log is created again during its erasure. The next round deletes it, unless the erasure
   * stops here, or a backup from now is restored. It would then live on with a timer that never fires.
   */
  #isNamedByNewLog(cursors: Cursors, { kind, log, id }: LogKey): boolean {
    if (kind !== "timer" || !this.#store.owns(log)) return false;
    const isLiving = this.#store.deps.logs.incarnation(log)?.deleted === false;
    const names = isLiving ? readTimerNames(cursors, log) : [];
    return names.some((name) => name.timerId !== null && timerId({ log, id: name.timerId }) === id);
  }

  /** The rest of an erased log's cursor, with its error, ended with that log. */
  #clearOutbox(cursors: Cursors, log: string, waiting: readonly Output[]): void {
    const isErased = (output: Output): boolean => this.#isErased(output.log);
    if (!waiting.some(isErased) && (!this.#isErased(log) || this.#store.owns(log))) return;
    // Loading clears the cursor of a log that a split has moved.
    const item = cursors.load(log);
    const { outbox } = item.cursor;
    const outputs = outbox?.outputs.filter((output) => !isErased(output)) ?? [];
    const rest = outbox && outputs.length > 0 ? { ...outbox, outputs, retry: null } : null;
    cursors.move(item, { ...item.cursor, outbox: rest });
  }

  #countKept(source: string, outputs: readonly Output[]): void {
    if (this.#isErased(source) && this.#store.owns(source))
      this.#keptOutputs += outputs.filter(({ log }) => !this.#isErased(log)).length;
  }
}

/**
 * Erases logs: deletes them, and removes the copies in the keys that outlive them (`key-table.ts`).
 *
 * An output belongs to its target, as if it had been appended at once. Suppose that an account has committed
 * a transfer, and is erased before the other shard has answered. The receiver must still get the money. So
 * outputs to erased logs go, and outputs from them to other logs stay.
 */

import { metadataChange } from "../../../log/decide-metadata.ts";
import { deletion } from "../../../log/decision.ts";
import { LAYER_LOG } from "../../../log/limits.ts";
import { holds } from "../../../log/slot.ts";
import { take } from "../../../log/state-machine/typed-keys.ts";
import type { LogId, ShardIndex } from "../../../log/types.ts";
import { presentIncarnation } from "../../../log/view.ts";
import type { EraseAnswer, EraseRequest, ErasureStep } from "../../../protocol/transport/erasure.ts";
import { ERASURE } from "../../../store/deletions.ts";
import { keysWithOutputsTo } from "../../map/map-keys.ts";
import { raisedFences } from "../../rules/fences.ts";
import { handlerKeys, logKeyPrefixes, logOfKey, outputsIn, parseLogKey } from "../../rules/keys.ts";
import type { Output } from "../../rules/state.ts";
import type { Cursors } from "../cursors/cursors.ts";
import { proposeWithHandlers } from "../cursors/lifecycle.ts";
import { removeKey } from "../metadata/key-writers.ts";
import type { HandlerStore } from "../metadata/store.ts";
import type { Hold } from "../outputs/hold.ts";

/** Limits on one step. The node can do nothing else in the meantime. */
const LOGS_MAX = 100;
const KEYS_MAX = 200;
const BYTES_MAX = 1_048_576;
const FORKS_MAX = 10;

/** The most erasures in progress that a leader remembers. */
const NONCES_MAX = 1_000;

/** The position of an erasure that has passed the erased logs' own keys. */
const OTHER_LOGS = "others";

const nothing = { logs: 0, keptOutputs: 0, forks: [] };

/**
 * Serves erasures for one term. Suppose that a step is delayed, its retry completes the erasure, and the
 * customer signs up again. The first copy must not erase the new logs, so each step uses up a nonce.
 */
export class Erasures {
  readonly #store: HandlerStore;
  readonly #hold: Hold;
  readonly #nonces = new Map<string, number>();
  #issued = 0;

  constructor(store: HandlerStore, hold: Hold) {
    this.#store = store;
    this.#hold = hold;
  }

  /** Returns null if the leader did not accept all entries. The request can then be sent again. */
  serve(request: EraseRequest): EraseAnswer | null {
    const { name, fences } = request;
    const step = fences === undefined || this.#raise(fences) ? this.#step(request) : null;
    if (step === null) return null;
    const end = { slot: this.#store.slots.from, index: this.#store.deps.indexes.last };
    return { ...step, kind: "erase", end, next: step.next && { ...step.next, nonce: this.#nonceOf(name) } };
  }

  #raise(fences: readonly ShardIndex[]): boolean {
    const store = this.#store;
    store.createLog();
    return store.put(handlerKeys.fences(), raisedFences(fences, store.deps.logs));
  }

  #step(request: EraseRequest): ErasureStep | null {
    const { name, position } = request;
    const step = new Step(this.#store, request);
    // A check erases nothing, so it needs no nonce.
    if (position.pass === "check") return step.check();
    if (position.nonce !== this.#nonces.get(name)) return { ...nothing, next: position };
    this.#nonces.delete(name);
    if (position.pass === "logs") return step.deleteLogs();
    // Suppose that a backup has read a log just before its deletion, and reads this shard next. It must find
    // the outputs to that log here, or a restore would bring the log back without them.
    return this.#hold.maySend() ? step.removeCopies() : { ...nothing, obstacle: "hold", next: position };
  }

  #nonceOf(name: string): number {
    this.#issued += 1;
    // The random part tells this term and this instance of the node from earlier ones.
    const nonce = this.#nonces.get(name) ?? this.#issued + this.#store.deps.host.random();
    if (this.#nonces.size >= NONCES_MAX) this.#nonces.clear();
    this.#nonces.set(name, nonce);
    return nonce;
  }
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
    const { name, isPrefix } = this.#request;
    return isPrefix ? log.startsWith(name) : log === name;
  }

  /** The next logs. `own` includes those that are deleted already, because they may have forks. */
  #nextLogs() {
    const store = this.#store;
    const { logs } = store.deps;
    const { name: prefix, isPrefix, position } = this.#request;
    const range = { prefix, after: position.after, limit: LOGS_MAX };
    const page = logs.heads(isPrefix ? logs.knownNames(range) : [prefix]);
    const own = page.filter(({ incarnation }) => holds(store.slots, incarnation));
    const living = own.filter(({ incarnation }) => !incarnation.deleted);
    const after = page[LOGS_MAX - 1]?.incarnation.name;
    return { own, living, next: after === undefined ? null : { ...position, after } };
  }

  check(): ErasureStep {
    const { living, next } = this.#nextLogs();
    return { ...nothing, next, ...(living.length > 0 && { obstacle: "log" }) };
  }

  deleteLogs(): ErasureStep | null {
    const store = this.#store;
    const { logs: view, host } = store.deps;
    const { own, living, next } = this.#nextLogs();
    for (const { incarnation, tail } of living) {
      const entry = deletion({ incarnation, tail, view, now: host.now() });
      if (typeof proposeWithHandlers(store, { by: "request", name: entry.name, entry }) === "string")
        return null;
    }
    const forks = own.flatMap(({ incarnation }) => take(this.#otherForks(incarnation.id), FORKS_MAX));
    return { ...nothing, logs: living.length, forks: forks.slice(0, FORKS_MAX), next };
  }

  /** The living forks of a log, direct or indirect, that this erasure does not cover. */
  *#otherForks(log: LogId): Generator<string> {
    const { logs } = this.#store.deps;
    for (const id of logs.forksOf(log)) {
      const fork = presentIncarnation(id, logs);
      if (fork !== null && !this.#isErased(fork.name)) yield fork.name;
      else yield* this.#otherForks(id);
    }
  }

  removeCopies(): ErasureStep | null {
    const store = this.#store;
    const { position } = this.#request;
    let after = null as string | null;
    const isAccepted = store.transaction(() => {
      const all = store.handlers.map((handler) => store.cursorsOf(handler));
      after = this.#clearKeys();
      return all.filter(({ changedAt }) => changedAt !== null);
    });
    if (!isAccepted) return null;
    if (after === null && !this.#eraseRows()) return null;
    return {
      ...nothing,
      keptOutputs: this.#keptOutputs,
      next: after === null ? null : { ...position, after },
    };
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
    const outputs = outputsIn(parsed, value);
    if (isOwn) this.#countKept(log, outputs);

    const owners = outputs.length === 0 ? [log] : outputs.map((output) => output.log);
    // An outbox is a part of a cursor, and keeps its other outputs.
    if (kind === "pending") this.#clearOutbox(cursors, log, outputs);
    else if (owners.some((owner) => this.#isErased(owner))) removeKey(cursors, parsed);
    return value.length;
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

  /** Makes each node remove from its rows all that is deleted so far. The entry itself changes nothing. */
  #eraseRows(): boolean {
    const store = this.#store;
    const { logs: view, host } = store.deps;
    store.createLog();
    const incarnation = view.incarnation(LAYER_LOG);
    if (incarnation === null) return false;
    const subject = { incarnation, tail: view.tail(incarnation.id), view, now: host.now() };
    return store.propose(LAYER_LOG, { ...metadataChange(subject, "erased", null), derived: [ERASURE] });
  }

  #countKept(source: string, outputs: readonly Output[]): void {
    if (this.#isErased(source) && this.#store.owns(source))
      this.#keptOutputs += outputs.filter(({ log }) => !this.#isErased(log)).length;
  }
}

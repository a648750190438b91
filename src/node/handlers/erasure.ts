/**
 * Erases logs: deletes them, and removes the copies in all handlers' dead letters, timers and outboxes.
 *
 * An output belongs to its target, as if it had been appended at once. Suppose that an account has committed
 * a transfer, and is erased before the other shard has answered. The receiver must still get the money. So
 * outputs to erased logs go, and outputs from them to other logs stay.
 */

import { raisedFences } from "../../core/handlers/fences.ts";
import { type Letter, letterId } from "../../core/handlers/letters.ts";
import {
  decodeValue,
  keys,
  logOfKey,
  type Output,
  type StoredCursor,
  type Timer,
} from "../../core/handlers/state.ts";
import { deletion } from "../../core/log/decision.ts";
import { HANDLERS_LOG } from "../../core/log/limits.ts";
import { holds } from "../../core/log/slot.ts";
import type { LogId, ShardIndex } from "../../core/log/types.ts";
import { presentIncarnation } from "../../core/log/view.ts";
import type { EraseAnswer, EraseRequest, ErasureStep } from "../../protocol/transport/erasure.ts";
import type { Cursors } from "./cursors.ts";
import type { Hold } from "./hold.ts";
import { changeLetters } from "./letters.ts";
import { proposeWithHandlers } from "./lifecycle.ts";
import type { HandlerStore } from "./store.ts";
import { removeTimer } from "./timers.ts";

/** Limits on one step. The node can do nothing else in the meantime. */
const LOGS_MAX = 100;
const KEYS_MAX = 200;
const BYTES_MAX = 1_048_576;
const FORKS_MAX = 10;

/** The most erasures in progress that a leader remembers. */
const NONCES_MAX = 1_000;

const kinds = ["cursor", "timer", "letters"] as const;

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
    const end = { slot: this.#store.slots.from, index: this.#store.deps.raft.state.lastIndex };
    return { ...step, kind: "erase", end, next: step.next && { ...step.next, nonce: this.#nonceOf(name) } };
  }

  #raise(fences: readonly ShardIndex[]): boolean {
    const store = this.#store;
    store.createLog();
    return store.write(keys.fences, raisedFences(fences, store.deps.logs));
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
    const { storage, raft } = store.deps;
    const { name: prefix, isPrefix, position } = this.#request;
    const range = { prefix, after: position.after, limit: LOGS_MAX, upTo: raft.state.lastIndex };
    const page = isPrefix ? storage.usages(range) : storage.heads([prefix], range.upTo);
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
    const forks = own.flatMap(({ incarnation }) => [...this.#otherForks(incarnation.id)]);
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
      // A small outbox is in its handler's progress, and has no key.
      for (const cursors of all)
        for (const { log, cursor, stored } of cursors.loaded.values()) {
          this.#clearOutbox(cursors, log, cursor);
          if (stored === null && position.after === "") this.#countKept(log, cursor.outbox?.outputs ?? []);
        }
      after = this.#clearKeys(all);
      return all.filter(({ changedAt }) => changedAt !== null);
    });
    if (!isAccepted) return null;
    const hasMetadata = store.deps.logs.incarnation(HANDLERS_LOG) !== null;
    if (after === null && hasMetadata && !store.write(keys.erased, null)) return null;
    return {
      ...nothing,
      keptOutputs: this.#keptOutputs,
      next: after === null ? null : { ...position, after },
    };
  }

  /**
   * Scans the next keys, and returns the last one, or null at the end. No index leads from a target to its
   * outputs, so it reads all keys. Letters come last, because a refused output becomes one at any time.
   */
  #clearKeys(all: readonly Cursors[]): string | null {
    const { after } = this.#request.position;
    const ranges = all.flatMap((cursors) =>
      kinds.map((kind) => ({ cursors, kind, prefix: keys[kind](cursors.handler, "") })),
    );
    const first = ranges.findIndex(({ prefix }) => after.startsWith(prefix));
    let room = KEYS_MAX;
    let bytes = 0;
    for (const { cursors, kind, prefix } of ranges.slice(Math.max(0, first)))
      for (const key of this.#store.keys(prefix, room, after.startsWith(prefix) ? after : null)) {
        bytes += this.#clearKey(cursors, kind, key);
        room -= 1;
        if (room === 0 || bytes >= BYTES_MAX) return key;
      }
    return null;
  }

  /** Returns the size of the key's value. */
  #clearKey(cursors: Cursors, kind: (typeof kinds)[number], key: string): number {
    const value = this.#store.entry(key)?.value;
    if (value === undefined) return 0;
    const log = logOfKey(key);
    if (kind === "letters") this.#clearLetters(cursors, log, decodeValue(value));
    else if (kind === "timer") {
      const { output } = decodeValue<Timer>(value);
      if (this.#isErased(output.log)) removeTimer(cursors, key);
      this.#countKept(log, [output]);
    } else {
      const { cursor } = cursors.loaded.get(log) ?? decodeValue<StoredCursor>(value);
      this.#clearOutbox(cursors, log, cursor);
      this.#countKept(log, cursor.outbox?.outputs ?? []);
    }
    return value.length;
  }

  #clearLetters(cursors: Cursors, log: string, page: readonly Letter[]): void {
    const erased = page.filter(({ output }) => this.#isErased(output?.log ?? log));
    changeLetters(
      cursors,
      erased.map((letter) => [letterId(letter), null]),
    );
    this.#countKept(
      log,
      page.flatMap(({ output }) => output ?? []),
    );
  }

  /** The rest of an erased log's cursor, with its error, ended with that log. */
  #clearOutbox(cursors: Cursors, log: string, { outbox }: StoredCursor["cursor"]): void {
    const isErased = (output: Output): boolean => this.#isErased(output.log);
    if (!outbox?.outputs.some(isErased) && (!this.#isErased(log) || this.#store.owns(log))) return;
    // Loading clears the cursor of a log that a split has moved.
    const item = cursors.load(log);
    const outputs = item.cursor.outbox?.outputs.filter((output) => !isErased(output)) ?? [];
    const rest = outbox && outputs.length > 0 ? { ...outbox, outputs, retry: null } : null;
    cursors.move(item, { ...item.cursor, outbox: rest });
  }

  #countKept(source: string, outputs: readonly Output[]): void {
    if (this.#isErased(source) && this.#store.owns(source))
      this.#keptOutputs += outputs.filter(({ log }) => !this.#isErased(log)).length;
  }
}

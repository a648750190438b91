/**
 * Reads and writes the state of handlers, which consists of metadata entries in the system log
 * `HANDLERS_LOG`. `core/handlers/state.ts` defines the values:
 * - a control for each handler, with what applies to all its logs, such as a pause;
 * - a cursor for each handler and log, with the position and an outbox of undelivered results;
 * - dead letters ("letters") and checkpoints.
 *
 * Reads are as of the leader's last entry, committed or not. A store lasts for one term, in which no other
 * node writes, so it can cache values.
 */

import type { Declaration } from "../../core/handlers/invocation.ts";
import { firstControl, type HandlerSource } from "../../core/handlers/plan.ts";
import {
  blankCursor,
  type Control,
  type Cursor,
  decodeValue,
  encodeValue,
  keys,
  LETTERS_MAX,
  type Letter,
  logOfLetter,
} from "../../core/handlers/state.ts";
import { decide } from "../../core/log/decide.ts";
import { metadataChange } from "../../core/log/decide-metadata.ts";
import { HANDLERS_LOG } from "../../core/log/limits.ts";
import { holds, isWhole } from "../../core/log/slot.ts";
import { createCommand } from "../../core/log/state.ts";
import { seek } from "../../core/log/sweep.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import type { NodeDeps } from "../host.ts";
import { mustProposeAgain } from "../propose.ts";
import type { Replica } from "../reading/replica.ts";
import type { StorageLimit } from "../tasks/storage-limit.ts";

/** What handlers need from their node. */
export interface HandlerDeps
  extends Pick<
    NodeDeps,
    "host" | "raft" | "storage" | "splits" | "options" | "write" | "propose" | "enter" | "now"
  > {
  /** The logs as of the leader's last entry, committed or not. */
  readonly logs: LogView;
  readonly replica: Replica;
  readonly storageLimit: StorageLimit;
}

/** A stored value and the index of its entry. A default that is not stored has version 0. */
export interface Versioned<T> {
  readonly value: T;
  readonly version: number;
}

/** Methods that write return false if the leader can't accept an entry at the moment. */
export class HandlerStore {
  readonly #deps: HandlerDeps;
  readonly #controls = new Map<string, Versioned<Control> | null>();
  readonly #letterCounts: Map<string, number>;
  /**
   * The end of the shard's slots when the letters were counted. A split changes it, which forces a recount.
   */
  #countedUntil: number;

  constructor(deps: HandlerDeps, letterCounts: readonly (readonly [string, number])[] = []) {
    this.#deps = deps;
    this.#letterCounts = new Map(letterCounts);
    this.#countedUntil = this.slots.until;
  }

  /** The system log, or null if no handler has stored anything in this shard yet. */
  get log(): LogId | null {
    return this.#deps.logs.incarnation(HANDLERS_LOG)?.id ?? null;
  }

  /** The shard's slots. An uncommitted split already counts, because any new entry would come after it. */
  get slots() {
    return this.#deps.splits.slotsAt(this.#deps.raft.state.lastIndex);
  }

  /** Whether a log's cursor and letters belong to this shard. They go with the name's newest incarnation. */
  owns(name: string): boolean {
    if (isWhole(this.slots)) return true;
    const incarnation = this.#deps.logs.incarnation(name);
    return incarnation !== null && holds(this.slots, incarnation);
  }

  read<T>(key: string): Versioned<T> | null {
    const { log } = this;
    const entry = log === null ? null : this.#deps.logs.metadata(log, key);
    return entry && { value: decodeValue<T>(entry.value), version: entry.version };
  }

  /** Proposes a new value for a key. Pass null to remove the key. */
  write(key: string, value: object | null): boolean {
    const { logs: view, host, propose } = this.#deps;
    const now = host.now();
    const creation = this.log === null ? decide(createCommand(HANDLERS_LOG), view, now) : null;
    if (creation?.kind === "propose") propose({ by: "handler", name: HANDLERS_LOG, entry: creation.entry });
    const incarnation = view.incarnation(HANDLERS_LOG);
    if (incarnation === null) return false;
    this.#controls.delete(key);
    const subject = { incarnation, tail: view.tail(incarnation.id), view, now };
    const entry = metadataChange(subject, key, value && encodeValue(value));
    return !mustProposeAgain(propose({ by: "handler", name: HANDLERS_LOG, entry }));
  }

  /** The keys with a prefix, in order. */
  keys(prefix: string, limit: number, after: string | null = null): readonly string[] {
    const { log } = this;
    const { storage, raft } = this.#deps;
    return log === null ? [] : storage.presentKeys({ log, prefix, after, limit, upTo: raft.state.lastIndex });
  }

  control(handler: string): Versioned<Control> | null {
    const key = keys.control(handler);
    const control = this.#controls.get(key) ?? this.read<Control>(key);
    if (control !== null) this.#controls.set(key, control);
    return control;
  }

  /** Writes the first control of a handler, unless it has one. */
  register(handler: Declaration): boolean {
    const { host } = this.#deps;
    if (this.control(handler.name) !== null) return true;
    return this.write(keys.control(handler.name), firstControl(handler, host.handlers.secret(), host.now()));
  }

  cursor(handler: string, log: string): Versioned<Cursor> {
    return this.read<Cursor>(keys.cursor(handler, log)) ?? { value: blankCursor, version: 0 };
  }

  /**
   * A log as the handler sees it, or null if the view has no such log. The result's `seek` does not read the
   * archive, so among archived records it only finds the start of a segment.
   */
  source(handler: Declaration, name: string, view: LogView): HandlerSource | null {
    const control = this.control(handler.name)?.value;
    const incarnation = view.incarnation(name);
    if (control === undefined || incarnation === null) return null;
    const { id: log, state } = incarnation;
    const tail = view.tail(log).seq;
    const span = { log, from: Math.max(state.start, state.earliest), until: tail };
    const seekTime = (time: number) => seek(span, view, ({ timestamp }) => timestamp < time);
    return { handler, control, incarnation, tail, seek: seekTime };
  }

  letter(handler: string, id: string): Letter | null {
    return this.read<Letter>(keys.letter(handler, id))?.value ?? null;
  }

  /** The ids of open letters, in order. After a split, some may belong to the other shard. */
  letterIds(handler: string, prefix: string, limit: number, after: string | null = null): readonly string[] {
    const found = this.keys(keys.letter(handler, prefix), limit, after && keys.letter(handler, after));
    return found.map((key) => key.slice(keys.letter(handler, "").length));
  }

  /** Opens or updates a dead letter. Pass null to close it. */
  writeLetter(handler: string, id: string, letter: Letter | null): boolean {
    const old = this.letter(handler, id);
    if (old === null && letter === null) return true;
    // Suppose that a record becomes a dead letter, and fails again in a replay that does not emit. Its
    // outputs were never stored, so the new letter must keep `emits`.
    const merged = letter && { ...letter, emits: letter.emits || old?.emits === true };
    const count = this.openLetters(handler) + Number(letter !== null) - Number(old !== null);
    const isWritten = this.write(keys.letter(handler, id), merged);
    if (isWritten && this.owns(logOfLetter(id))) this.#letterCounts.set(handler, count);
    return isWritten;
  }

  /** Call this when letters change without `writeLetter`, as they do in a restore. */
  forgetLetterCounts(): void {
    this.#letterCounts.clear();
    this.#countedUntil = this.slots.until;
  }

  openLetters(handler: string): number {
    if (this.#countedUntil !== this.slots.until) this.forgetLetterCounts();
    // After a split, the ids may include up to `LETTERS_MAX` letters of the other shard, besides our own.
    const count =
      this.#letterCounts.get(handler) ??
      this.letterIds(handler, "", 2 * LETTERS_MAX).filter((id) => this.owns(logOfLetter(id))).length;
    this.#letterCounts.set(handler, count);
    return count;
  }
}

/**
 * The part of the fan-out that is special to states (decision 65): which readers a commit concerns, and what
 * each gets next. Rounds, credit and quotas are those of `fan-out.ts`.
 *
 * Nothing is queued for a reader. It only remembers the tag of its last message, and gets the state as it is
 * when its turn comes. So a slow reader skips states, and costs no more memory than a fast one.
 */

import { memoize } from "../../isolate/memoize.ts";
import { costMs } from "../../isolate/rate-limiter.ts";
import { stateEpoch } from "../../log/epochs.ts";
import { forgottenEnd } from "../../log/forgotten.ts";
import { redirectSlot } from "../../log/slot.ts";
import { isBeingRestored } from "../../log/state.ts";
import type { Incarnation } from "../../log/view.ts";
import type { ReaderEnd, ReaderPosition, StateUpdate, Viewer } from "../../protocol/sessions/protocol.ts";
import { MISSING_LOG } from "../../protocol/transport/answers.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import { type WatchKey, watchKeyOf } from "./changes.ts";
import type { CommittedState, ShownState } from "./layer-states.ts";
import type { LogSubscriber, Replica } from "./replica.ts";

/** A reader that follows a state. */
export interface StateSubscriber extends LogSubscriber {
  readonly position: ReaderPosition & Required<Pick<ReaderPosition, "state">>;
  readonly viewer: Viewer;
  /** Returns how many bytes of credit it used. */
  sendState(update: StateUpdate): number;
}

export const followsState = (reader: LogSubscriber): reader is StateSubscriber =>
  reader.position.state !== undefined;

/** One state as of one index, for all its readers. */
interface Reading {
  readonly kind: "reading";
  /** Null until the log exists, and its restore has ended. */
  readonly log: Incarnation | null;
  readonly state: CommittedState;
  readonly encode: (shown: ShownState) => StateUpdate;
}

/** What a reader has not got yet. */
export interface UnsentState {
  readonly kind: "news";
  readonly reading: Reading;
  readonly shown: ShownState;
}

/** The most bytes of states that stay cached. Each counts with `READING_BYTES` more. */
const CACHED_BYTES_MAX = 1_048_576;
const READING_BYTES = 1_024;

export class FollowedStates {
  readonly #byLog = new Map<WatchKey, Set<StateSubscriber>>();
  readonly #readings = new Map<string, Reading | ReaderEnd>();
  #readingsIndex: Index = toIndex(0);
  #cachedBytes = 0;
  #deployment = "";

  get hasReaders(): boolean {
    return this.#byLog.size > 0;
  }

  get #all(): readonly StateSubscriber[] {
    return [...this.#byLog.values()].flatMap((readers) => [...readers]);
  }

  add(reader: StateSubscriber): void {
    const log = watchKeyOf(reader.position);
    this.#byLog.set(log, (this.#byLog.get(log) ?? new Set()).add(reader));
  }

  /** Returns whether the reader was there. */
  remove(reader: StateSubscriber): boolean {
    const log = watchKeyOf(reader.position);
    const others = this.#byLog.get(log);
    const wasThere = others?.delete(reader) === true;
    if (others?.size === 0) this.#byLog.delete(log);
    if (!this.hasReaders) this.#forget();
    return wasThere;
  }

  /** The readers for which the entries after `after` may have news. */
  concerned(replica: Replica, after: Index, index: Index): readonly StateSubscriber[] {
    if (!this.hasReaders) return [];
    const before = this.#deployment;
    this.#deployment = replica.states.deployment(replica.logs);
    const changed = this.#deployment === before ? replica.changedStates(after) : null;
    if (changed === null) return this.#all;

    // A refused bid stores a result beside the state. That must not cost the tenant a turn for each reader.
    const readers = changed.flatMap((log) => [...(this.#byLog.get(log) ?? [])]);
    return readers.filter((reader) => this.next(reader, replica, index) !== null);
  }

  /** What a reader must get as of `index`, or null if it is up to date. */
  next(reader: StateSubscriber, replica: Replica, index: Index): UnsentState | ReaderEnd | null {
    const { position } = reader;
    const reading = this.#reading(reader, replica, index);
    if (reading.kind !== "reading") return reading;

    const { log } = reading;
    if (position.log !== MISSING_LOG && position.log !== log?.id) return { kind: "deleted" };
    if (log === null && replica.hasLostName(position)) return { kind: "moved" };
    // A reader only learns of a time to live when it starts, and has to renew it.
    if (position.log === MISSING_LOG && log !== null && log.state.ttlS !== null) return { kind: "dropped" };

    const shown = reading.state.shownTo(reader.viewer);
    if (shown === null) return { kind: "dropped" };
    return shown.tag === position.state.seen ? null : { kind: "news", reading, shown };
  }

  /** Returns the number of bytes that it has sent. */
  send(reader: StateSubscriber, { reading, shown }: UnsentState, index: Index): number {
    const { position } = reader;
    const { handler, seen } = position.state;
    // An event stream ends at a signal. If that was about the state that it began with, it would never last.
    const isKnown = shown.members === null && typeof seen === "number" && reading.state.changedAt <= seen;
    const bytes = isKnown ? 0 : reader.sendState(reading.encode(shown));

    const log = reading.log?.id ?? MISSING_LOG;
    // Sending may have closed the connection, which removes all of its readers.
    const isAttached = log !== position.log && this.remove(reader);
    // A node that restarts may be behind what it has sent. `minIndex` keeps the reader from going back.
    const moved = { log, minIndex: index, credit: position.credit - bytes, stalledAt: null };
    reader.move({ ...position, ...moved, state: { handler, seen: shown.tag } });
    if (isAttached) this.add(reader);
    return bytes;
  }

  #reading(reader: StateSubscriber, replica: Replica, index: Index): Reading | ReaderEnd {
    const { position } = reader;
    if (index !== this.#readingsIndex || this.#cachedBytes > CACHED_BYTES_MAX) this.#forget();
    this.#readingsIndex = index;
    const key = `${position.state.handler} ${position.name}`;
    const cached = this.#readings.get(key);
    if (cached !== undefined) return cached;

    const reading = read(replica, position.state.handler, position.name, index);
    const bytes = reading.kind === "reading" ? reading.state.bytes : 0;
    replica.limiter.charge(reader, costMs.row + bytes * costMs.byteSent);
    this.#cachedBytes += READING_BYTES + bytes;
    this.#readings.set(key, reading);
    return reading;
  }

  #forget(): void {
    this.#readings.clear();
    this.#cachedBytes = 0;
  }
}

function read(
  { logs, slots, states }: Replica,
  handler: string,
  name: string,
  index: Index,
): Reading | ReaderEnd {
  const newest = logs.incarnation(name);
  if (redirectSlot(name, newest, logs, slots) !== null) return { kind: "moved" };
  if (newest === null ? forgottenEnd(name, logs) !== null : newest.deleted) return { kind: "deleted" };

  const log = newest === null || isBeingRestored(newest) ? null : newest;
  const order = log === null ? '"epoch":0,"index":0' : `"epoch":${stateEpoch(log.state)},"index":${index}`;
  const encode = memoize(
    ({ members }: ShownState): StateUpdate =>
      members
        ? { kind: "state", members: `${members()},${order}` }
        : { kind: "state-changed", members: order },
  );
  return { kind: "reading", log, state: states.read(logs, handler, name, log?.id ?? null), encode };
}

// Limits how fast one user's calls can fill a shard (decision 76). Each user has two token buckets, for calls
// and for bytes. Only what they lack is kept, so a user with full buckets needs no entry.

import { utf8ToBytes } from "@noble/hashes/utils.js";
import type { CallRate } from "../../log/call-rate.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { producerBytes } from "../../log/metadata.ts";
import type { CommandRequest, RequestHeader } from "../../protocol/transport/requests.ts";
import type { BackgroundTask } from "../tasks/task.ts";

/** At this many users, the half whose buckets will be full soonest is forgotten. */
export const USERS_MAX = 10_000;

/** How many users are kept across a sleep. */
const HINTED_MAX = 100;

export interface RatedCall {
  /** A digest of the tenant and the subject. Hints are stored, and no erasure would find a name in them. */
  readonly user: string;
  readonly rate: CallRate;
  readonly bytes: number;
}

/** What a user's buckets lacked at the time `at`, on Raft's clock, and how long they needed to refill. */
interface Debt {
  readonly calls: number;
  readonly bytes: number;
  readonly at: number;
  readonly refillMs: number;
}

interface Hints {
  /** Here `at` is in ms since the epoch, because Raft's clock ends with the instance. */
  readonly callDebts?: readonly (readonly [user: string, Debt])[];
}

/** See `NodeDeps`. */
interface Clocks {
  readonly host: { now(): number };
  now(): number;
}

/** Returns null if no rate applies to the request. */
export function ratedCallIn(
  { tenant = "", subject, call }: RequestHeader & Pick<CommandRequest, "call">,
  command: CommandRequest["command"],
): RatedCall | null {
  if (call?.rate === undefined || command.kind !== "append") return null;
  const user = fingerprintOf(utf8ToBytes(JSON.stringify([tenant, subject])));
  // The user chooses the call's id, and a long one takes more room than a small record.
  const bytes = command.records.length + producerBytes(command.producer?.id ?? "");
  // A call that is larger than the burst would be told to wait for ever.
  return { user, rate: { ...call.rate, burstBytes: Math.max(call.rate.burstBytes, bytes) }, bytes };
}

/** Debts belong to the user, so neither a new token, another rate nor a new term forgives them. */
export class CallRates implements BackgroundTask {
  readonly #clocks: Clocks;
  #debts = new Map<string, Debt>();

  constructor(clocks: Clocks, { callDebts = [] }: Hints) {
    this.#clocks = clocks;
    for (const [user, debt] of callDebts)
      this.#debts.set(user, { ...debt, at: clocks.now() - Math.max(0, clocks.host.now() - debt.at) });
  }

  /**
   * Suppose that a user pauses until the shard sleeps and its leader is evicted. That takes less time than a
   * refill, so it must not bring a new burst.
   */
  sleep(): Hints {
    const offsetMs = this.#clocks.host.now() - this.#clocks.now();
    const callDebts = this.#largestDebts(HINTED_MAX).map(
      ([user, debt]) => [user, { ...debt, at: debt.at + offsetMs }] as const,
    );
    return callDebts.length === 0 ? {} : { callDebts };
  }

  /** The ms until both buckets have room for the call, or 0 if they have it now. */
  waitMs(call: RatedCall): number {
    const { calls, bytes } = this.#debtWith(call);
    return msToRefill(call.rate, calls - call.rate.burstCalls, bytes - call.rate.burstBytes);
  }

  charge(call: RatedCall): void {
    this.#debts.set(call.user, this.#debtWith(call));
    if (this.#debts.size >= USERS_MAX) this.#debts = new Map(this.#largestDebts(USERS_MAX / 2));
  }

  #debtWith({ user, rate, bytes: added }: RatedCall): Debt {
    const at = this.#clocks.now();
    const before = this.#debts.get(user) ?? { calls: 0, bytes: 0, at };
    const seconds = (at - before.at) / 1_000;
    const calls = Math.max(0, before.calls - seconds * rate.callsPerSecond) + 1;
    const bytes = Math.max(0, before.bytes - seconds * rate.bytesPerSecond) + added;
    return { calls, bytes, at, refillMs: msToRefill(rate, calls, bytes) };
  }

  #largestDebts(count: number): (readonly [string, Debt])[] {
    const now = this.#clocks.now();
    const leftMs = ({ at, refillMs }: Debt): number => at + refillMs - now;
    const unpaid = [...this.#debts].filter(([, debt]) => leftMs(debt) > 0);
    return unpaid.sort(([, a], [, b]) => leftMs(b) - leftMs(a)).slice(0, count);
  }
}

/** Without this, a rounding error could refuse a caller who has waited exactly as long as it was told. */
const TOLERANCE_MS = 1e-4;

function msToRefill({ callsPerSecond, bytesPerSecond }: CallRate, calls: number, bytes: number): number {
  const seconds = Math.max(calls / callsPerSecond, bytes / bytesPerSecond);
  return Math.max(0, Math.ceil(seconds * 1_000 - TOLERANCE_MS));
}

// Keeps one tenant from starving the others, in a node or in an isolate of the Worker. `RateLimiter` shares
// CPU time, and `PermitPool` shares things that are held for a while, such as sockets and memory.

import { lowered } from "../base/soft-invariant.ts";
import { Clock, REQUEST_LAG_MS_MAX } from "./time.ts";
import type { After } from "./timers.ts";

/**
 * What work costs an object, in milliseconds of processor time. These are estimates: the platform's clock
 * stands still while code runs, so nothing can be measured. A write also pays for its messages to the other
 * nodes.
 */
export const costMs = {
  request: 1,
  write: 2,
  /** One of several commands in a request, a message of a session, or a page of a live reader. */
  item: 0.05,
  /** A row that is read: a batch, a log of a list, a metadata entry. */
  row: 0.03,
  /** A record of a page, or a JSON value that is parsed. */
  value: 0.001,
  byteSent: 10 / 1_048_576,
  /** A byte that is parsed, or written by all nodes. */
  byteTaken: 40 / 1_048_576,
  /** A byte of a handler's state, which each run parses, checks and serializes. */
  byteOfState: 100 / 1_048_576,
} as const;

/** How far a tenant may work ahead of its quota, in ms. So a short burst does not wait. */
const BURST_MS = 500;

/** How long a tenant counts as present after its last work, in ms. */
const PRESENT_MS = 10_000;

/** Once there are this many accounts, accounts without debt and without waiting work are dropped. */
const ACCOUNTS_MAX = 10_000;

interface RateBalance {
  /** The time at which the tenant's quota will have paid off all its work so far, in ms. */
  paidAt: number;
  workMs: number;
  /** Work that waits, oldest first. A timer runs while there is any. */
  readonly turns: Set<() => void>;
  stopTimer: () => void;
}

/** What a `RateLimiter` needs from its object. */
export interface RateLimiterParts {
  /**
   * The fraction of the object's time that one tenant gets while others use the object too: above 0, at most
   * 1.
   */
  readonly quota: number;
  /** The current time, in ms since the epoch. */
  now(): number;
  readonly after: After;
  /** Whether the object sees the work of all tenants. Only then can it know that a tenant is alone. */
  seesAll(): boolean;
}

/**
 * Shares the time of one object between tenants, by virtual scheduling (the generic cell rate algorithm,
 * ITU-T I.371). Work beyond a tenant's quota waits. A refusal would not help: the next attempt would come at
 * once, and cost as much.
 *
 * The tenant `""` owns the whole cluster, and never waits.
 */
export class RateLimiter {
  /** The work of all tenants so far: see `costMs`. */
  workMs = 0;
  readonly #parts: RateLimiterParts;
  readonly #clock: Clock;
  readonly #accounts = new Map<string, RateBalance>();
  #lastTenant = "";
  #lastAt = Number.NEGATIVE_INFINITY;
  /** Until this time, more than one tenant is present. */
  #sharedUntil = Number.NEGATIVE_INFINITY;

  constructor(parts: RateLimiterParts) {
    this.#parts = parts;
    this.#clock = new Clock(() => parts.now(), REQUEST_LAG_MS_MAX);
  }

  /** The tenants that caused most work, the busiest first. */
  busiest(count: number): readonly { tenant: string; workMs: number; waiting: number }[] {
    return Array.from(this.#accounts, ([tenant, { workMs, turns }]) => ({
      tenant,
      workMs,
      waiting: turns.size,
    }))
      .sort((a, b) => b.workMs - a.workMs)
      .slice(0, count);
  }

  /** The narrowest tenant that has worked here and may use a log, or `""`. */
  ownerOf(log: string): string {
    let prefix = log;
    while (prefix !== "" && !this.#accounts.has(prefix)) prefix = prefix.slice(0, -1);
    return prefix;
  }

  /** Charges a tenant for work that was done: see `costMs`. */
  charge(tenant: string, ms: number): void {
    const now = this.#clock.now();
    if (tenant !== this.#lastTenant) this.#sharedUntil = this.#lastAt + PRESENT_MS;
    this.#lastTenant = tenant;
    this.#lastAt = now;
    const account = this.#accounts.get(tenant) ?? this.#open(tenant, now);
    const isAlone = now >= this.#sharedUntil && this.#parts.seesAll();
    this.workMs += ms;
    account.workMs += ms;
    if (tenant !== "")
      account.paidAt = Math.max(account.paidAt, now) + (isAlone ? ms : ms / this.#parts.quota);
  }

  /** How long until a tenant is within its quota again, in ms, or 0 if it already is. */
  waitMs(tenant: string): number {
    const account = this.#accounts.get(tenant);
    return account === undefined ? 0 : Math.max(0, Math.ceil(account.paidAt - BURST_MS - this.#clock.now()));
  }

  /** How much work a tenant has had beyond its quota, in ms. */
  debtMs(tenant: string): number {
    return this.waitMs(tenant) * this.#parts.quota;
  }

  /** Whether new work of a tenant must `wait`. */
  mustWait(tenant: string): boolean {
    return tenant !== "" && ((this.#accounts.get(tenant)?.turns.size ?? 0) > 0 || this.waitMs(tenant) > 0);
  }

  /**
   * Runs `work` later, after the tenant's earlier work and within its quota. Returns a function that cancels
   * it.
   */
  wait(tenant: string, work: () => void): () => void {
    const account = this.#accounts.get(tenant) ?? this.#open(tenant, this.#clock.now());
    const { turns } = account;
    const turn = (): void => work();
    if (turns.add(turn).size === 1) this.#arm(tenant, account);
    return () => {
      if (turns.delete(turn) && turns.size === 0) account.stopTimer();
    };
  }

  #arm(tenant: string, account: RateBalance): void {
    account.stopTimer();
    account.stopTimer = this.#parts.after(Math.max(1, this.waitMs(tenant)), () => {
      // Work that asks for another turn gets it from the next timer, so other events come in between.
      let left = account.turns.size;
      for (const turn of account.turns) {
        if (left-- === 0 || this.waitMs(tenant) > 0) break;
        account.turns.delete(turn);
        turn();
      }
      if (account.turns.size > 0) this.#arm(tenant, account);
    });
  }

  #open(tenant: string, now: number): RateBalance {
    if (this.#accounts.size >= ACCOUNTS_MAX)
      for (const [other, { paidAt, turns }] of this.#accounts)
        if (paidAt <= now && turns.size === 0) this.#accounts.delete(other);
    const account = { paidAt: now, workMs: 0, turns: new Set<() => void>(), stopTimer: () => {} };
    this.#accounts.set(tenant, account);
    return account;
  }
}

/** A tenant, and optionally where it uses the permits. Each of them counts the same permits. */
export type Holders = string | readonly [tenant: string, handler: string, ...logs: string[]];

const listOf = (holders: Holders) => (typeof holders === "string" ? ([holders] as const) : holders);

/**
 * Permits (for requests, sockets, timers or bytes) that are shared by one rule: nobody takes more than they
 * leave free. So a tenant that is alone gets half. However much the others hold, the next one can take half
 * of the rest. Switches share their buffers this way (Choudhury and Hahne, "Dynamic queue length
 * thresholds", 1998).
 *
 * Suppose that the calls of a thousand tenants hang in one handler. So what that handler holds must stay free
 * too, for the others. It counts only up to an eighth of the pool. Otherwise two tenants could close a
 * handler to all the rest.
 */
export class PermitPool {
  readonly #size: number;
  readonly #held = new Map<string, number>();
  #total = 0;

  /** `alone` is the most that a single holder can have while the others hold nothing. */
  constructor(alone: number) {
    this.#size = 2 * alone;
  }

  /** All permits that are taken. */
  get total(): number {
    return this.#total;
  }

  get free(): number {
    return this.#size - this.#total;
  }

  heldBy(holder: string): number {
    return this.#held.get(holder) ?? 0;
  }

  /** Whether the holders may take this much more. */
  hasRoom(holders: Holders, amount: number): boolean {
    const [tenant, handler, ...logs] = listOf(holders);
    let toLeave = this.heldBy(tenant) + amount;
    if (handler !== undefined) toLeave += Math.min(this.heldBy(handler) + amount, this.#size / 8);
    for (const log of logs) toLeave += this.heldBy(log) + amount;
    return toLeave <= this.free - amount;
  }

  /** The rule for things that can't be divided. It gives the last one to a newcomer. */
  hasRoomForOne(holder: string): boolean {
    return this.heldBy(holder) < this.free;
  }

  take(holders: Holders, amount: number): void {
    this.#total += amount;
    for (const one of listOf(holders)) this.#held.set(one, this.heldBy(one) + amount);
  }

  giveBack(holders: Holders, amount: number): void {
    this.#total -= amount;
    for (const one of listOf(holders)) {
      const left = lowered(this.heldBy(one), amount, "what a tenant holds");
      if (left > 0) this.#held.set(one, left);
      else this.#held.delete(one);
    }
  }
}

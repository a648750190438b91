// Shares the processor time of a node, or of an isolate of the Worker, between tenants and their users.

import type { Sender } from "./sender.ts";
import { Clock, REQUEST_LAG_MS_MAX } from "./time.ts";
import { ContentionDetector, TimeBalance } from "./time-balance.ts";
import { fakeDateOffsetMs, type StartTimer } from "./timers.ts";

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

/** Estimated work of less than this share of the time leaves even a slow node time to spare. */
export const QUIET_SHARE = 0.2;

/** Once there are this many accounts, accounts without debt and without waiting work are dropped. */
const ACCOUNTS_MAX = 10_000;

interface Account {
  readonly balance: TimeBalance;
  workMs: number;
  /** Work that waits, oldest first, with its subject. A timer runs while there is any. */
  readonly turns: Map<() => void, string | undefined>;
  /** When that timer fires, in ms. */
  dueAt: number;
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
  readonly after: StartTimer;
  /** Whether the object sees the work of all tenants. Only then can it know that a tenant is alone. */
  seesAll(): boolean;
}

/**
 * Shares the time of one object between tenants, by virtual scheduling (the generic cell rate algorithm,
 * ITU-T I.371). Work beyond a tenant's quota waits. A refusal would not help: the next attempt would come at
 * once, and cost as much. `TimeBalance` says how the users of a tenant share its time.
 *
 * The tenant `""` owns the whole cluster, and never waits.
 */
export class RateLimiter {
  /** The work of all tenants so far: see `costMs`. */
  workMs = 0;
  readonly #parts: RateLimiterParts;
  readonly #clock: Clock;
  readonly #accounts = new Map<string, Account>();
  readonly #presence = new ContentionDetector();

  constructor(parts: RateLimiterParts) {
    this.#parts = parts;
    this.#clock = new Clock(() => parts.now() - fakeDateOffsetMs(), REQUEST_LAG_MS_MAX);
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

  /** Charges a sender for work that was done: see `costMs`. */
  charge({ tenant = "", subject }: Sender, ms: number): void {
    const now = this.#clock.now();
    const account = this.#accounts.get(tenant) ?? this.#open(tenant, now);
    const isAlone = this.#presence.worksAlone(tenant, now) && this.#parts.seesAll();
    this.workMs += ms;
    account.workMs += ms;
    const sharedMs = ms / this.#parts.quota;
    if (tenant !== "") account.balance.charge(subject, isAlone ? ms : sharedMs, sharedMs, now);
  }

  /** How long until a sender is within its quota again, in ms, or 0 if it already is. */
  waitMs({ tenant = "", subject }: Sender): number {
    return this.#accounts.get(tenant)?.balance.waitMs(subject, this.#clock.now()) ?? 0;
  }

  /** How much work a sender has had beyond its quota, in ms. */
  debtMs(sender: Sender): number {
    return this.waitMs(sender) * this.#parts.quota;
  }

  /** Whether new work of a sender must `wait`. */
  mustWait(sender: Sender): boolean {
    const { tenant = "" } = sender;
    return tenant !== "" && ((this.#accounts.get(tenant)?.turns.size ?? 0) > 0 || this.waitMs(sender) > 0);
  }

  /** Whether the sender is a user who has done so much lately that others should not queue behind them. */
  isBusyUser({ tenant = "", subject }: Sender): boolean {
    if (subject === undefined) return false;
    return this.#accounts.get(tenant)?.balance.isBusy(subject, this.#clock.now()) === true;
  }

  /**
   * Runs `work` later, within the sender's quota. It comes after the tenant's earlier work, except for that
   * of other users who must still wait. Returns a function that cancels it.
   */
  wait(sender: Sender, work: () => void): () => void {
    const { tenant = "", subject } = sender;
    const now = this.#clock.now();
    const account = this.#accounts.get(tenant) ?? this.#open(tenant, now);
    const { turns } = account;
    const turn = (): void => work();
    const waitMs = this.waitMs(sender);
    turns.set(turn, subject);
    if (turns.size === 1 || now + waitMs + 1 < account.dueAt) this.#arm(account, waitMs);
    return () => {
      if (turns.delete(turn) && turns.size === 0) account.stopTimer();
    };
  }

  #arm(account: Account, waitMs: number): void {
    account.stopTimer();
    account.dueAt = this.#clock.now() + waitMs;
    account.stopTimer = this.#parts.after(Math.max(1, waitMs), () => {
      const nextMs = this.#runTurns(account);
      if (account.turns.size > 0) this.#arm(account, nextMs);
    });
  }

  /** Runs the work that need not wait any more. Returns how long until there may be more, in ms. */
  #runTurns({ turns, balance }: Account): number {
    const waitOf = (subject?: string): number => balance.waitMs(subject, this.#clock.now());
    const passed = new Set<string | undefined>();
    let nextMs = Number.POSITIVE_INFINITY;
    // Work that asks for another turn gets it from the next timer, so other events come in between.
    let left = turns.size;
    for (const [turn, subject] of turns) {
      if (left-- === 0) return waitOf();
      if (passed.has(subject)) continue;
      const waitMs = waitOf(subject);
      if (waitMs === 0) {
        turns.delete(turn);
        turn();
        continue;
      }
      if (waitOf() > 0) return waitOf();
      passed.add(subject);
      nextMs = Math.min(nextMs, waitMs);
    }
    return nextMs;
  }

  #open(tenant: string, now: number): Account {
    if (this.#accounts.size >= ACCOUNTS_MAX)
      for (const [other, { balance, turns }] of this.#accounts)
        if (balance.isPaid(now) && turns.size === 0) this.#accounts.delete(other);
    const account = {
      balance: new TimeBalance(),
      workMs: 0,
      turns: new Map(),
      dueAt: 0,
      stopTimer: () => {},
    };
    this.#accounts.set(tenant, account);
    return account;
  }
}

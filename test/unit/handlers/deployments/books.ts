import { isDeepStrictEqual } from "node:util";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { Finding } from "../../../simulation/checks/finding.ts";
import { covering } from "../../../simulation/workloads/handlers/journal.ts";
import { range } from "../../../support/range.ts";
import {
  type Account,
  keeperOf,
  layouts,
  type OnRun,
  type Order,
  type Release,
  refundIdOf,
  STOCK,
  worthOf,
} from "./releases.ts";

/** What the test knows about one log. */
export interface Book {
  readonly log: string;
  /** The log's first record of its own. */
  readonly start: number;
  readonly orders: Map<number, Order>;
  /** For each handler, the ids of the orders that were accepted under one of its versions. */
  readonly versioned: Map<string, Set<number>>;
  /** The orders as the keeper has got them. One without a version may have lost a field. */
  readonly asHandled: Map<number, Order>;
  /** The records that an operator has chosen to go on without. */
  readonly skipped: Set<number>;
  /** The dead letters that forced trims have left to handlers which wait to take the log over. */
  readonly forcedGaps: Map<string, readonly Letter[]>;
  /** The handler that has data for the log, if any. */
  keeper: string | null;
  /** Whether `handlers rm` has left this log without a state. Retention may have trimmed anything then. */
  wasUnguarded: boolean;
  isImported: boolean;
  /** Where an operator has told each handler to start in an imported log. */
  readonly chosenStarts: Map<string, number>;
}

export const awaitsOperator = (book: Book, handler: string): boolean =>
  book.isImported && !book.chosenStarts.has(handler);

/** The model: which balance each log must have, and which runs must never happen. */
export class Books {
  readonly all = new Map<string, Book>();
  /** The handlers of the failed calls, by the ids of their orders. To any other they are ordinary records. */
  readonly failed = new Map<number, string>();
  /** The id of the order for which the function throws now. */
  failing: number | null = null;
  /** Whether an operator has deleted a handler's data. */
  hasDeletedData = false;
  /** The first wrong run. A runner would catch it if it were thrown. */
  finding: Finding | null = null;

  open(log: string, start = 0): Book {
    const book = {
      log,
      start,
      orders: new Map(),
      versioned: new Map(),
      asHandled: new Map(),
      skipped: new Set<number>(),
      forcedGaps: new Map(),
      keeper: null,
      wasUnguarded: false,
      isImported: false,
      chosenStarts: new Map(),
    };
    this.all.set(log, book);
    return book;
  }

  /** A release accepts or emits an order. It can only give it a version for the handlers that it has. */
  accept(release: Release, log: string, id: number): void {
    const { versioned, keeper } = this.all.get(log) ?? {};
    // A stored state is protected even if the release's pattern misses its log.
    const stored = keeper && keeper in layouts[release.layout] && keeper;
    for (const handler of [keeperOf(release, log), stored, release.hasMailer && "mailer"])
      if (handler) versioned?.set(handler, new Set(versioned.get(handler)).add(id));
  }

  readonly onRun: OnRun = (handler, log, { seq, json, jsonText = "" }, release) => {
    const check = (holds: boolean, rule: string): void => {
      if (!holds) this.finding ??= new Finding(rule, `${handler} got ${jsonText} at ${seq} of ${log}`);
    };
    const book = this.all.get(log);
    if (book === undefined) return;
    book.orders.set(seq, JSON.parse(jsonText));
    if (book.versioned.get(handler)?.has(json.id))
      check(isDeepStrictEqual(json, book.orders.get(seq)), "old code drops no field");
    if (handler === "mailer") return;

    book.keeper ??= handler;
    book.asHandled.set(seq, json);
    if (json.refundTo !== undefined) this.accept(release, json.refundTo, refundIdOf(json, release));
    check(!awaitsOperator(book, handler), "a state waits in an imported log");
    check(book.keeper === handler, "no handler takes over another's log");
    check(!this.hasFailed(json, handler), "a failed call is never applied");
    if (json.id === this.failing) throw new TypeError("The function has a bug.");
  };

  hasFailed({ id }: Order, handler: string): boolean {
    return this.failed.get(id) === handler;
  }

  /** The account after the records from `start` to `position`. One that nobody has seen makes it NaN. */
  expected(book: Book, handler: string, start: number, position: number): Account {
    const { log, orders, asHandled, skipped } = book;
    const gaps = book.forcedGaps.get(handler) ?? [];
    const applied = range(start, position)
      .filter((seq) => !skipped.has(seq) && covering(gaps, log, seq).length === 0)
      .map((seq) => asHandled.get(seq) ?? orders.get(seq) ?? { id: 0, amount: Number.NaN })
      .filter((order) => !this.hasFailed(order, handler));
    const balance = applied.reduce((sum, order) => sum + worthOf(order), 0);
    return { balance, sold: Math.min(STOCK, applied.length) };
  }

  /** An operator has deleted a handler's data in the logs that `isAffected`. */
  forget(handler: string, isAffected: (log: string) => boolean): void {
    this.hasDeletedData ||= handler !== "mailer";
    for (const book of this.all.values()) {
      if (!isAffected(book.log)) continue;
      book.versioned.delete(handler);
      book.forcedGaps.delete(handler);
      book.chosenStarts.delete(handler);
      book.wasUnguarded ||= handler !== "mailer" && (book.keeper ?? handler) === handler;
      if (book.keeper !== handler) continue;
      book.keeper = null;
      book.skipped.clear();
    }
  }
}

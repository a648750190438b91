/**
 * Runs the state machine of decision 50 as a shadow of the table of entries. Both get a shard's committed
 * history, in stretches, and must then give the same answers: see `questions.ts`.
 *
 * It runs after a simulation has ended, with its own random source. So it can't change the course of a seed.
 */

import { inspect, isDeepStrictEqual } from "node:util";
import { continues } from "../../../src/core/log/entry-codec.ts";
import { holds, type Slots } from "../../../src/core/log/slot.ts";
import { type Entry, toIndex } from "../../../src/core/raft/types.ts";
import { MapReads } from "../../../src/node/state-machine/reads.ts";
import { require } from "../checks/finding.ts";
import { Random } from "../world/random.ts";
import type { Coverage } from "../world/trace.ts";
import { NewEngine } from "./new-engine.ts";
import { OldEngine } from "./old-engine.ts";
import { aboutLog, aboutShard, aboutStretch, type Question } from "./questions.ts";

/** What a shard has committed. A shard that was split off begins with the entry after the step `split`. */
export interface ShardHistory {
  readonly entries: readonly Entry[];
  readonly splits: readonly SplitHistory[];
}

export interface SplitHistory extends ShardHistory {
  readonly slots: Slots;
  /** The indexes of these steps in the old shard. */
  readonly planned: number;
  readonly split: number;
}

/** About how many stretches a history has, and how many of the logs in each are compared. */
const STRETCHES = 12;
const LOGS_IN_STRETCH = 2;
/** How many logs are compared at the end. */
const LOGS_AT_END = 24;

/** Throws a `Finding` at the first difference. Counts in `coverage` what it has compared. */
export function runShadow(seed: number, history: ShardHistory, coverage: Coverage): void {
  const random = new Random(seed ^ 0x5ad0);
  new Shadow(new OldEngine(), new NewEngine(random, coverage), random, coverage).run(history);
}

class Shadow {
  readonly #old: OldEngine;
  readonly #new: NewEngine;
  readonly #random: Random;
  readonly #coverage: Coverage;
  /** The last stretch, which the new engine has not committed yet. */
  #uncommitted = { upTo: toIndex(0), questions: [] as readonly Question[] };

  constructor(old: OldEngine, next: NewEngine, random: Random, coverage: Coverage) {
    this.#old = old;
    this.#new = next;
    this.#random = random;
    this.#coverage = coverage;
  }

  run({ entries, splits }: ShardHistory): void {
    for (const entry of entries) {
      const dropped = this.#old.append(entry);
      this.#new.propose(entry, dropped);
      const split = splits.find((one) => one.split === entry.index);
      const isLast = entry === entries.at(-1);
      // The committed view never shows a part of a transaction.
      const isDrawn = !continues(entry) && this.#random.chance(STRETCHES / entries.length);
      if (split || isLast || isDrawn) this.#compare(isLast);
      // The table only loses a dropped tombstone in a garbage collection, and `touched` could find it.
      else if (dropped.some((one) => "name" in one)) this.#endStretch();
      if (split) this.#split(split);
    }
    this.#compareCommitted();
    this.#old.recycle();
  }

  #endStretch(): void {
    this.#new.write();
    const { after, upTo } = this.#old;
    this.#check("the log", aboutStretch(this.#old, this.#random), this.#new.stretch(after, upTo));
    this.#old.collectGarbage();
  }

  #compare(isLast: boolean): void {
    const old = this.#old;
    const random = this.#random;
    const logs = isLast
      ? this.#sample([...old.logs.values()], LOGS_AT_END)
      : this.#sample(old.changedLogs(), LOGS_IN_STRETCH);
    this.#endStretch();
    this.#compareCommitted();
    const questions = [...aboutShard(old, random), ...logs.flatMap((log) => [...aboutLog(old, log, random)])];
    this.#check("the latest view", questions, new MapReads(this.#new.latest));
    this.#uncommitted = { upTo: old.upTo, questions };
  }

  /** The commit lags by one stretch. So the committed view must give the earlier answers. */
  #compareCommitted(): void {
    const { upTo, questions } = this.#uncommitted;
    this.#check("the committed view", questions, new MapReads(this.#new.commit(upTo)));
  }

  #check<Reads>(where: string, questions: Iterable<Question<Reads>>, reads: Reads): void {
    for (const { read, about, expected, ask } of questions) {
      const actual = ask(reads);
      require(isDeepStrictEqual(actual, expected), "shadow", () =>
        `${read} of ${shown(about)} in ${where}, after entry ${this.#old.upTo}, is ${shown(actual)}, ` +
        `but the table has ${shown(expected)}`);
      // Two engines that find nothing prove little.
      if (Array.isArray(expected) ? expected.length > 0 : expected)
        this.#coverage.count(`shadow: read ${read}`);
    }
  }

  /** The old engine keeps all rows, so it shows what the new engine's filter must not lose. */
  #split(history: SplitHistory): void {
    const { slots, planned } = history;
    const old = this.#old.splitOff((log) => holds(slots, log));
    new Shadow(old, this.#new.splitOff(slots, planned), this.#random, this.#coverage).run(history);
    this.#coverage.count("shadow: a split");
  }

  #sample<T>(items: readonly T[], count: number): readonly T[] {
    return items.filter(() => this.#random.chance(count / items.length));
  }
}

const shown = (value: unknown): string => inspect(value, { depth: 5, breakLength: Infinity, compact: true });

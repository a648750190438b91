import type { EraseOptions } from "../../../../src/client/erasure.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import type { HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import { require } from "../../checks/finding.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import { holds } from "../log/checker.ts";

/** One call of a handler's function, as far as it concerns one record. */
export interface Attempt {
  readonly log: string;
  readonly seq: number;
  /** Simulated ms. */
  readonly beganAt: number;
  /** Each output has a number that no other attempt uses. The numbers grow in the order of `emit`. */
  readonly outputs: { readonly log: string; readonly record: number; readonly isTimer: boolean }[];
  hasSucceeded: boolean;
}

/** What an operator's request is about. An absent field means all. */
export interface Selection {
  readonly log?: string;
  readonly seq?: number;
}

/** An operator's request. It may take effect without being acknowledged. */
export interface Operation extends Selection {
  readonly kind: "replay" | "retry" | "dismiss";
  /** Of a replay: its first record, and whether it emits again. */
  readonly from?: number;
  readonly emit?: boolean;
  readonly beganAt: number;
  isAcknowledged: boolean;
  /** The handler's patterns between the request and its acknowledgement. A leader had one of them. */
  patterns?: readonly string[];
}

export const covering = (letters: readonly Letter[], log: string, seq: number): readonly Letter[] =>
  letters.filter((letter) => letter.log === log && letter.seq <= seq && seq < letter.seq + letter.count);

export const isErasedBy = ({ log, prefix }: EraseOptions, name: string): boolean =>
  prefix === undefined ? name === log : name.startsWith(prefix);

/** What one handler's function has seen and done, and what operators have asked of that handler. */
export class Journal {
  readonly operations: Operation[] = [];
  readonly erasures: EraseOptions[] = [];
  /** The attempt that has emitted each output. */
  readonly origins = new Map<number, Attempt>();
  readonly oracle: Oracle;
  /** After a restore, the letters that the old cluster has had. Some were closed before the backup. */
  readonly earlierLetters: readonly Letter[];
  readonly #inputs = new Map<string, { readonly id: string; readonly attempts: Attempt[] }>();
  /** The record that has had each id last. */
  readonly #ids = new Map<string, Required<Selection>>();
  /** The cluster that this one was restored from. */
  #original: Oracle | null = null;

  constructor(oracle: Oracle, earlierLetters: readonly Letter[] = []) {
    this.oracle = oracle;
    this.earlierLetters = earlierLetters;
  }

  /** The journal of a restored cluster, whose logs end at `tails`. Any operation may be missing there. */
  restored(oracle: Oracle, letters: readonly Letter[], tails: ReadonlyMap<string, number>): Journal {
    const journal = new Journal(oracle, letters);
    journal.#original = this.oracle;
    for (const operation of this.operations) journal.operations.push({ ...operation, isAcknowledged: false });
    journal.erasures.push(...this.erasures);
    for (const [record, attempt] of this.origins) journal.origins.set(record, attempt);
    for (const [key, input] of this.#inputs)
      if (input.attempts.some(({ log, seq }) => seq < (tails.get(log) ?? 0))) journal.#inputs.set(key, input);
    return journal;
  }

  get attemptCount(): number {
    return this.#inputs.values().reduce((sum, { attempts }) => sum + attempts.length, 0);
  }

  /** Checks a record as it reaches the function. Throws `Finding`. */
  begin(log: string, record: HandlerRecord, beganAt: number): Attempt {
    const { seq, id } = record;
    const key = `${log} ${seq}`;
    // A restored letter has a copy of its record, even if the log was deleted before the backup.
    const hadLetter = this.earlierLetters.some((letter) => letter.log === log && letter.seq === seq);
    const oracles = hadLetter ? [this.oracle, this.#original] : [this.oracle];
    const isCommitted = oracles.some((one) => one?.history(log).some((version) => holds(version, record)));
    require(isCommitted, "handlers get only committed records", () => key);
    const other = this.#inputs.has(key) ? undefined : this.#ids.get(id);
    const isUnique = other === undefined || (other.log === log && this.#isRedelivered(log, other.seq, seq));
    require(isUnique, "ids are unique", () => key);
    const input = this.#inputs.get(key) ?? { id, attempts: [] };
    require(input.id === id, "ids are stable", () => `${key} had ${input.id}, and now has ${id}`);
    const attempt: Attempt = { log, seq, beganAt, outputs: [], hasSucceeded: false };
    input.attempts.push(attempt);
    this.#inputs.set(key, input);
    this.#ids.set(id, { log, seq });
    return attempt;
  }

  /**
   * Whether two incarnations of a log have the same output at these positions. Suppose that the answer to a
   * delivery is lost, and the target is deleted and created again. The retry is stored, with the same id.
   */
  #isRedelivered(log: string, seq: number, otherSeq: number): boolean {
    const history = this.oracle.history(log);
    const [one, other] = [seq, otherSeq].map((at) => history.find(({ records }) => at < records.length));
    return one?.log !== other?.log && one?.records[seq] === other?.records[otherSeq];
  }

  attempts(log: string, seq: number): readonly Attempt[] {
    return this.#inputs.get(`${log} ${seq}`)?.attempts ?? [];
  }

  /** Whether an operator may have retried or dismissed a letter for this record. */
  wasAskedOfLetter(
    kind: "retry" | "dismiss",
    letters: readonly Letter[],
    { log, seq }: Required<Selection>,
  ): boolean {
    const own = [letters, this.earlierLetters].flatMap((some) => covering(some, log, seq));
    return own.some((one) => one.output === null && this.asked(kind, log, one.seq).length > 0);
  }

  mayBeErased(log: string): boolean {
    return this.erasures.some((erasure) => isErasedBy(erasure, log));
  }

  /**
   * Whether the old cluster has erased this record and a letter for it. Suppose that a log is written during
   * its erasure. Its letter can then go one round before the log does, and a backup can come in between.
   */
  wasErasedWithLetter({ log, seq }: Required<Selection>): boolean {
    const last = this.#original?.history(log).findLast(({ state }) => state.start <= seq);
    return (
      last?.deleted === true && this.mayBeErased(log) && covering(this.earlierLetters, log, seq).length > 0
    );
  }

  /** The requests that may concern a record. */
  asked(kind: Operation["kind"], log: string, seq: number): readonly Operation[] {
    return this.operations.filter(
      (one) => one.kind === kind && (one.log ?? log) === log && (one.seq ?? seq) === seq,
    );
  }
}

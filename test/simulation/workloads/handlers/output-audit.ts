import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { require } from "../../checks/finding.ts";
import { decodeBatch } from "../../clients/payload.ts";
import { isLateTimer } from "./clock-leap.ts";
import type { Attempt, Journal } from "./journal.ts";
import type { Stage } from "./stage.ts";

const outputsIn = (letters: readonly Letter[]): ReadonlySet<number> =>
  new Set(letters.flatMap(({ output }) => (output === null ? [] : decodeBatch(output.records))));

/** Follows each output of a handler into its target, or into a dead letter if the target has refused it. */
export class OutputAudit {
  /** The attempts of which any output is stored, or has had a letter. */
  readonly committed = new Set<Attempt>();
  readonly #journal: Journal;
  readonly #letters: readonly Letter[];
  /** The outputs that have had a letter, that have one now, and whose letter may have been dismissed. */
  readonly #refused: ReadonlySet<number>;
  readonly #open: ReadonlySet<number>;
  readonly #dismissed: ReadonlySet<number>;
  /** The incarnation that has stored each output last. */
  readonly #stored = new Map<number, { readonly deleted: boolean }>();

  /** Checks what must hold at any moment. Throws `Finding`. */
  constructor({ journal, targets, mayBeLate }: Stage, open: readonly Letter[], letters: readonly Letter[]) {
    const known = [...letters, ...journal.earlierLetters];
    this.#journal = journal;
    this.#letters = letters;
    this.#refused = outputsIn(known);
    this.#open = outputsIn(open);
    this.#dismissed = outputsIn(
      known.filter(({ log, seq }) => journal.asked("dismiss", log, seq).length > 0),
    );
    for (const target of targets) this.#checkOrder(target, this.#readTarget(target));
    for (const record of outputsIn(letters)) this.#commit(record);
    for (const letter of letters) {
      const { output, error } = letter;
      if (output === null || (mayBeLate && isLateTimer(letter))) continue;
      const refuses = journal.oracle
        .history(output.log)
        .some(({ deleted, state }) => deleted || state.closed);
      require(refuses, "a letter has a cause", () => error);
    }
  }

  /** Describes an output that has still to arrive, if there is one. */
  get missing(): string | null {
    for (const { log, seq, outputs } of this.committed)
      for (const { record } of outputs.filter((output) => !this.#mayBeRemoved(output)))
        if (!this.#stored.has(record) && !this.#open.has(record))
          return `${log} ${seq} lacks its output ${record}`;
    return null;
  }

  /** Whether an attempt can be committed without leaving a trace. */
  needsNone({ outputs }: Attempt): boolean {
    return outputs.every((output) => this.#mayBeRemoved(output));
  }

  #mayBeRemoved({ log, record }: Attempt["outputs"][number]): boolean {
    return this.#dismissed.has(record) || this.#journal.mayBeErased(log);
  }

  /** Checks what must hold once all work is done. */
  finish(): void {
    for (const record of this.#open)
      require(this.#stored.get(record)?.deleted !== false, "stored or refused, not both", () => `${record}`);
  }

  #commit(record: number): Attempt {
    const attempt = this.#journal.origins.get(record);
    require(attempt?.hasSucceeded === true, "a failed attempt emits nothing", () => `${record}`);
    this.committed.add(attempt);
    return attempt;
  }

  /**
   * The outputs in all incarnations of a target. A deletion forgets the producers, so an output whose answer
   * was lost may be in the next incarnation too.
   */
  #readTarget(target: string): ReadonlySet<number> {
    const outputs = new Set<number>();
    const incarnations = new Map(this.#journal.oracle.history(target).map((one) => [one.log, one]));
    for (const version of incarnations.values())
      for (const record of version.records.slice(version.state.start)) {
        require(this.#stored.get(record) !== version, "an output is stored once", () =>
          `${record} in ${target}`);
        this.#stored.set(record, version);
        outputs.add(record);
      }
    return outputs;
  }

  #checkOrder(target: string, records: ReadonlySet<number>): void {
    const journal = this.#journal;
    const seen = new Set(this.#refused);
    const last = new Map<string, { readonly seq: number; readonly rewinds: number }>();
    for (const record of records) {
      const attempt = this.#commit(record);
      const { log, seq, outputs } = attempt;
      const isTimer = outputs.some((output) => output.record === record && output.isTimer);
      if (isTimer || this.#refused.has(record)) continue;
      const where = (): string => `${record} in ${target}, from ${log} ${seq}`;
      const due = outputs.find((one) => one.log === target && !one.isTimer && !seen.has(one.record));
      require(due?.record === record, "outputs keep their order", where);
      seen.add(record);

      if (journal.wasAskedOfLetter("retry", this.#letters, attempt)) continue;
      const before = last.get(log) ?? { seq, rewinds: 0 };
      const rewinds = before.rewinds + Number(seq < before.seq);
      const allowed = journal.asked("replay", log, seq).filter(({ emit }) => emit).length;
      require(rewinds <= allowed, "outputs keep their order", where);
      last.set(log, { seq, rewinds });
    }
  }
}

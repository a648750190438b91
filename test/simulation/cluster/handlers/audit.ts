import type { Letter } from "../../../../src/core/handlers/letters.ts";
import { CRASHED } from "../../../../src/core/handlers/results.ts";
import { require } from "../../checks/finding.ts";
import type { Version } from "../../splits/ledger.ts";
import type { Oracle } from "../../splits/oracle.ts";
import type { Attempt, Journal } from "./journal.ts";
import type { Stage } from "./stage.ts";
import { allLetters, openLetters } from "./stored.ts";

/** A committed record of a source, with the last version of its incarnation. */
interface Input {
  readonly log: string;
  readonly seq: number;
  readonly version: Version;
}

const covering = (letters: readonly Letter[], log: string, seq: number): readonly Letter[] =>
  letters.filter((letter) => letter.log === log && letter.seq <= seq && seq < letter.seq + letter.count);

/**
 * Checks a handler at one moment. It compares the committed logs and letters with what the function did and
 * what operators asked for. It looks at no cursor, and uses none of the engine's rules.
 */
export class Audit {
  readonly #stage: Stage;
  readonly #journal: Journal;
  readonly #oracle: Oracle;
  readonly #open: readonly Letter[];
  readonly #letters: readonly Letter[];
  /** The attempts with stored outputs, and how many are stored. */
  readonly #stored = new Map<Attempt, number>();

  /** Checks what must hold at any moment. Throws `Finding`. */
  constructor(stage: Stage, oracle: Oracle) {
    this.#stage = stage;
    this.#journal = stage.journal;
    this.#oracle = oracle;
    this.#open = openLetters(oracle, stage.name);
    this.#letters = allLetters(oracle, stage.name);
    for (const target of stage.targets) this.#checkTarget(target);
    for (const input of this.#inputs()) this.#checkAtMostOnce(input);
  }

  /** Describes some unfinished work, or returns null if everything is done. */
  get unfinished(): string | null {
    for (const [{ log, seq, outputs }, count] of this.#stored)
      if (count < outputs.length) return `${log} ${seq} has ${count} of its ${outputs.length} outputs`;
    for (const input of this.#inputs()) {
      if (this.#fateOf(input) === null) return `${input.log} ${input.seq} has neither outputs nor a letter`;
      if (this.#awaitsReplay(input)) return `${input.log} ${input.seq} is not replayed`;
    }
    return null;
  }

  /** Checks what must hold once all work is done. Returns the fate of each input. */
  finish(): readonly (string | null)[] {
    return Array.from(this.#inputs(), (input) => {
      this.#checkLetters(input);
      return this.#fateOf(input);
    });
  }

  *#inputs(): Generator<Input> {
    for (const log of this.#stage.sources) {
      const incarnations = new Map(this.#oracle.history(log).map((version) => [version.log, version]));
      for (const version of incarnations.values())
        for (let seq: number = version.state.start; seq < version.records.length; seq += 1)
          yield { log, seq, version };
    }
  }

  #checkTarget(target: string): void {
    const journal = this.#journal;
    const seen = new Set<number>();
    const last = new Map<string, { readonly seq: number; readonly rewinds: number }>();
    for (const record of this.#oracle.find(target)?.records ?? []) {
      const attempt = journal.origins.get(record);
      const where = (): string => `${record} in ${target}, from ${attempt?.log} ${attempt?.seq}`;
      require(attempt?.hasSucceeded === true, "a failed attempt emits nothing", where);
      require(!seen.has(record), "an output is stored once", where);
      const due = attempt.outputs.find((output) => output.log === target && !seen.has(output.record));
      require(due?.record === record, "outputs keep their order", where);
      seen.add(record);
      this.#stored.set(attempt, (this.#stored.get(attempt) ?? 0) + 1);

      const { log, seq } = attempt;
      if (this.#wasAskedOfLetter("retry", log, seq)) continue;
      const before = last.get(log) ?? { seq, rewinds: 0 };
      const rewinds = before.rewinds + Number(seq < before.seq);
      const allowed = journal.asked("replay", log, seq).filter(({ emit }) => emit).length;
      require(rewinds <= allowed, "outputs keep their order", where);
      last.set(log, { seq, rewinds });
    }
  }

  #checkAtMostOnce(input: Input): void {
    const sets = this.#setsOf(input);
    const allowed = 1 + this.#replaysOf(input).filter(({ emit }) => emit).length;
    require(sets <= allowed, "one set of outputs", () => `${input.log} ${input.seq} has ${sets}`);
  }

  #checkLetters(input: Input): void {
    const { log, seq, version } = input;
    const open = covering(this.#open, log, seq);
    const where = (): string => `${log} ${seq}: ${open.map(({ error }) => error)}`;
    const letters = covering(this.#letters, log, seq);
    const hasFailed = this.#journal.attempts(log, seq).some(({ hasSucceeded }) => !hasSucceeded);
    const hasCrashed = letters.some(({ error }) => error === CRASHED);
    for (const { timestamp } of letters) {
      const hasCause = timestamp === null ? seq < version.state.earliest : hasFailed || hasCrashed;
      require(hasCause, "a letter has a cause", where);
    }
    // A record that has its outputs may fail in a replay, or be trimmed before the replay gets to it.
    if (this.#replaysOf(input).length > 0) return;
    require(this.#setsOf(input) + open.length <= 1, "outputs or a letter, not both", where);
    const dismissals = this.#journal.asked("dismiss", log, seq);
    const isDismissed = dismissals.some((one) => one.isAcknowledged && one.seq === seq);
    require(!isDismissed || open.length === 0, "a dismissed letter stays closed", where);
  }

  /** Returns null if the handler still owes the record something. */
  #fateOf(input: Input): string | null {
    const { log, seq, version } = input;
    if (this.#setsOf(input) > 0)
      return this.#wasAskedOfLetter("retry", log, seq) ? "has outputs after a letter" : "has outputs";
    const [letter] = covering(this.#open, log, seq);
    if (letter !== undefined)
      return letter.timestamp === null ? "was trimmed, and has a letter" : "has a letter";
    if (this.#wasAskedOfLetter("dismiss", log, seq)) return "was dismissed";
    if (this.#journal.attempts(log, seq).some((one) => one.hasSucceeded && one.outputs.length === 0))
      return "emits nothing";
    // A replay of one log moves its cursor to a record that is still there, even forwards.
    if (
      seq < version.state.earliest &&
      this.#journal.asked("replay", log, seq).some((one) => one.log === log)
    )
      return "was trimmed, and skipped by a replay";
    const isPassed = [...this.#stored.keys()].some(
      (one) => one.log === log && seq < one.seq && one.seq < version.records.length,
    );
    const hadLetter = covering(this.#letters, log, seq).length > 0;
    return version.deleted && !isPassed && !hadLetter ? "was deleted first" : null;
  }

  #awaitsReplay({ log, seq, version }: Input): boolean {
    const replays = this.#journal.asked("replay", log, seq);
    const isGone = version.deleted || seq < version.state.earliest;
    const mayBeSkipped = replays.some(({ from = 0 }) => from > seq);
    const hasCrashed = covering(this.#letters, log, seq).some(({ error }) => error === CRASHED);
    if (isGone || mayBeSkipped || hasCrashed) return false;
    const lastAt = this.#journal.attempts(log, seq).at(-1)?.beganAt ?? 0;
    return replays.some(({ isAcknowledged, beganAt }) => isAcknowledged && lastAt < beganAt);
  }

  #setsOf({ log, seq }: Input): number {
    return this.#journal.attempts(log, seq).filter((attempt) => this.#stored.has(attempt)).length;
  }

  #replaysOf({ log, seq }: Input) {
    return this.#journal.asked("replay", log, seq).filter(({ from = 0 }) => from <= seq);
  }

  #wasAskedOfLetter(kind: "retry" | "dismiss", log: string, seq: number): boolean {
    return covering(this.#letters, log, seq).some(
      (one) => this.#journal.asked(kind, log, one.seq).length > 0,
    );
  }
}

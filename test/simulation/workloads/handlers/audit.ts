import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { CRASHED } from "../../../../src/handlers/rules/results.ts";
import { require } from "../../checks/finding.ts";
import type { Version } from "../../cluster/ledger.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import { covering, type Journal } from "./journal.ts";
import { OutputAudit } from "./output-audit.ts";
import { matches, type Stage } from "./stage.ts";
import { allLetters, openLetters } from "./stored.ts";

/** A committed record of a source, with the last version of its incarnation. */
interface Input {
  readonly log: string;
  readonly seq: number;
  readonly version: Version;
}

const expires = ({ state }: Version): boolean => state.expiresAt !== null;

/**
 * Checks a handler at one moment. It compares the committed logs and letters with what the function did and
 * what operators asked for. It looks at no cursor, and uses none of the engine's rules.
 */
export class Audit {
  readonly #stage: Stage;
  readonly #journal: Journal;
  readonly #oracle: Oracle;
  /** The letters for records: the open ones, and all that were ever written. */
  readonly #open: readonly Letter[];
  readonly #letters: readonly Letter[];
  readonly #outputs: OutputAudit;

  /** Checks what must hold at any moment. Throws `Finding`. */
  constructor(stage: Stage) {
    const { name, journal } = stage;
    const [open, all] = [openLetters(journal.oracle, name), allLetters(journal.oracle, name)];
    this.#stage = stage;
    this.#journal = journal;
    this.#oracle = journal.oracle;
    this.#open = open.filter(({ output }) => output === null);
    this.#letters = all.filter(({ output }) => output === null);
    this.#outputs = new OutputAudit(stage, open, all);
    for (const input of this.#inputs()) {
      this.#checkAtMostOnce(input);
      this.#checkRetention(input);
    }
  }

  /** Describes some unfinished work outside of the `excused` logs, or returns null if there is none. */
  unfinished(excused: readonly string[]): string | null {
    for (const input of this.#inputs()) {
      if (excused.includes(input.log)) continue;
      if (this.#fateOf(input) === null) return `${input.log} ${input.seq} has neither outputs nor a letter`;
      if (this.#awaitsReplay(input)) return `${input.log} ${input.seq} is not replayed`;
    }
    return this.#outputs.missing;
  }

  /** Checks what must hold once all work is done. Returns the fate of each input. */
  finish(): readonly (string | null)[] {
    this.#outputs.finish();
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
          if (version.records[seq] !== -1) yield { log, seq, version };
    }
  }

  #checkAtMostOnce(input: Input): void {
    const sets = this.#setsOf(input);
    const allowed = 1 + this.#replaysOf(input).filter(({ emit }) => emit).length;
    require(sets <= allowed, "one set of outputs", () => `${input.log} ${input.seq} has ${sets}`);
  }

  /** Nobody trims a customer's log by hand if it has retention. */
  #checkRetention({ log, seq, version }: Input): void {
    // A restore trims a deleted log in the entry that deletes it. That is not the work of retention.
    const isAlive = (one: Input["version"]): boolean => one.log === version.log && !one.deleted;
    const { state } = version.deleted ? (this.#oracle.history(log).findLast(isAlive) ?? version) : version;
    if (state.retention.records === null || seq >= state.earliest || this.#stage.mayBeRemoved) return;
    const letters = covering(this.#letters, log, seq);
    const hasGot = this.#journal.attempts(log, seq).length + letters.length > 0;
    const hasGap = letters.some(({ timestamp }) => timestamp === null);
    require(hasGot && !hasGap, "retention waits for handlers", () => `${log} ${seq}`);
  }

  #checkLetters(input: Input): void {
    const { log, seq, version } = input;
    const open = covering(this.#open, log, seq);
    const where = (): string => `${log} ${seq}: ${open.map(({ error }) => error)}`;
    const letters = covering(this.#letters, log, seq);
    const hasFailed = this.#journal.attempts(log, seq).some(({ hasSucceeded }) => !hasSucceeded);
    const hasCrashed = letters.some(({ error }) => error === CRASHED);
    for (const { timestamp } of letters) {
      if (timestamp === null && expires(version)) continue;
      const hasCause = timestamp === null ? seq < version.state.earliest : hasFailed || hasCrashed;
      require(hasCause, "a letter has a cause", where);
      require(this.#stage.definition.onFailure !== "stop", "a handler that stops skips nothing", where);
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
      return this.#journal.wasAskedOfLetter("retry", this.#letters, input)
        ? "has outputs after a letter"
        : "has outputs";
    const [letter] = covering(this.#open, log, seq);
    if (letter?.timestamp === null)
      return `${expires(version) ? "expired" : "was trimmed"}, and has a letter`;
    if (letter !== undefined) return "has a letter";
    if (this.#journal.wasAskedOfLetter("dismiss", this.#letters, input)) return "was dismissed";
    if (this.#journal.attempts(log, seq).some((one) => one.hasSucceeded && this.#outputs.needsNone(one)))
      return "emits nothing";
    // A replay of one log moves its cursor to a record that is still there, even forwards.
    if (
      seq < version.state.earliest &&
      this.#journal.asked("replay", log, seq).some((one) => one.log === log)
    )
      return "was trimmed, and skipped by a replay";
    const hadLetter = covering(this.#letters, log, seq).length > 0;
    // A new log can replace an expired one without deleting it. An erasure removes the old letters too.
    const hasEnded = version.deleted || (expires(version) && hadLetter);
    if (hasEnded && this.#journal.mayBeErased(log)) return "was erased";
    if (this.#journal.wasErasedWithLetter(input)) return "was being erased during the backup";
    const isPassed = [...this.#outputs.committed].some(
      (one) => one.log === log && seq < one.seq && one.seq < version.records.length,
    );
    return version.deleted && !expires(version) && !isPassed && !hadLetter ? "was deleted first" : null;
  }

  #awaitsReplay({ log, seq, version }: Input): boolean {
    const replays = this.#journal.asked("replay", log, seq);
    const isGone = version.deleted || expires(version) || seq < version.state.earliest;
    const mayBeSkipped = replays.some(({ from = 0 }) => from > seq);
    const hasCrashed = covering(this.#letters, log, seq).some(({ error }) => error === CRASHED);
    if (isGone || mayBeSkipped || hasCrashed) return false;
    const lastAt = this.#journal.attempts(log, seq).at(-1)?.beganAt ?? 0;
    // A replay only moves the logs that the handler has at that time, and a deployment can change them.
    const owed = replays.filter(({ patterns = [] }) => patterns.every((pattern) => matches(pattern, log)));
    return owed.some(({ isAcknowledged, beganAt }) => isAcknowledged && lastAt < beganAt);
  }

  #setsOf({ log, seq }: Input): number {
    return this.#journal.attempts(log, seq).filter((attempt) => this.#outputs.committed.has(attempt)).length;
  }

  #replaysOf({ log, seq }: Input) {
    return this.#journal.asked("replay", log, seq).filter(({ from = 0 }) => from <= seq);
  }
}

import type { HandlerRecord } from "../../../../src/runner/definition.ts";
import { require } from "../../checks/finding.ts";
import type { Oracle } from "../../splits/oracle.ts";
import { holds } from "../checker.ts";

/** One call of a handler's function, as far as it concerns one record. */
export interface Attempt {
  readonly log: string;
  readonly seq: number;
  /** Simulated ms. */
  readonly beganAt: number;
  /** Each output has a number that no other attempt uses. The numbers grow in the order of `emit`. */
  readonly outputs: { readonly log: string; readonly record: number }[];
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
}

/** What one handler's function has seen and done, and what operators have asked of that handler. */
export class Journal {
  readonly operations: Operation[] = [];
  /** The attempt that has emitted each output. */
  readonly origins = new Map<number, Attempt>();
  readonly #oracle: Oracle;
  readonly #inputs = new Map<string, { readonly id: string; readonly attempts: Attempt[] }>();
  readonly #ids = new Set<string>();

  constructor(oracle: Oracle) {
    this.#oracle = oracle;
  }

  /** Checks a record as it reaches the function. Throws `Finding`. */
  begin(log: string, record: HandlerRecord, beganAt: number): Attempt {
    const { seq, id } = record;
    const key = `${log} ${seq}`;
    const isCommitted = this.#oracle.history(log).some((version) => holds(version, record));
    require(isCommitted, "handlers get only committed records", () => key);
    require(this.#inputs.has(key) || !this.#ids.has(id), "ids are unique", () => key);
    const input = this.#inputs.get(key) ?? { id, attempts: [] };
    require(input.id === id, "ids are stable", () => `${key} had ${input.id}, and now has ${id}`);
    const attempt: Attempt = { log, seq, beganAt, outputs: [], hasSucceeded: false };
    input.attempts.push(attempt);
    this.#inputs.set(key, input);
    this.#ids.add(id);
    return attempt;
  }

  attempts(log: string, seq: number): readonly Attempt[] {
    return this.#inputs.get(`${log} ${seq}`)?.attempts ?? [];
  }

  /** The requests that may concern a record. */
  asked(kind: Operation["kind"], log: string, seq: number): readonly Operation[] {
    return this.operations.filter(
      (one) => one.kind === kind && (one.log ?? log) === log && (one.seq ?? seq) === seq,
    );
  }
}

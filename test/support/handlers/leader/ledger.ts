import {
  defineHandler,
  type HandlerContext,
  type HandlerOptions,
  type HandlerRecord,
} from "../../../../src/handlers/runner/definition.ts";
import { CALL_HEADER } from "../../../../src/log/limits.ts";
import { encodeRecords } from "../../../../src/log/records.ts";
import { appendCommand } from "../../../../src/log/state.ts";
import type { Answer, Request } from "../../../../src/protocol/transport/requests.ts";
import { HandlerApp } from "./handler-app.ts";

export function calling(log: string, amount: number | string, id: string, waitMs = 10_000): Request {
  const value = Buffer.from(`${amount}`);
  const records = encodeRecords([{ format: "json", headers: [[CALL_HEADER, "bill"]], value }]);
  const options = { creates: "untyped", producer: { id, epoch: 0, seq: 0 } } as const;
  const command = appendCommand(log, { count: 1, records }, options);
  return { kind: "command", command, call: { handler: "bill", waitMs } };
}

/** An app whose handler `bill` adds each record to a sum, and returns that sum. */
export class Ledger extends HandlerApp {
  /** The amounts for which the function throws, after it has changed the state. */
  readonly broken = new Set<unknown>();
  /** What each amount is multiplied by, so that a second run of a record can be told from the first. */
  factor = 1;
  ioMs = 0;

  definition(options: Partial<HandlerOptions> = {}) {
    const run = async ({ json, seq, id }: HandlerRecord, context: HandlerContext) => {
      const state = context.state as { sum: number };
      this.calls.push({ log: context.log, seq, id, at: this.now });
      state.sum += this.factor * Number(json);
      if (this.ioMs > 0) await this.io(this.ioMs);
      if (this.broken.has(json)) throw new Error("out of ink");
      return state.sum;
    };
    return defineHandler(
      "bill",
      { logs: "in/*", state: { sum: 0 }, maxRetries: 0, ...options },
      { form: "record", run },
    );
  }

  async open(options: Partial<HandlerOptions> = {}): Promise<this> {
    await this.deployAll([this.definition(options)]);
    return this;
  }

  /** Appends amounts to `in/a`, and gives the handler time for them. */
  async add(...amounts: readonly number[]): Promise<void> {
    this.append("in/a", ...amounts);
    await this.pass(100);
  }

  /** Returns the call's outcome, or the whole answer if it has none. */
  async call(amount: number, id: string, log = "in/a", shard = "main") {
    return this.outcomeIn(this.cluster.send(this.leader(shard), calling(log, amount, id)));
  }

  async outcomeIn(answers: readonly Answer[]) {
    await this.until(() => answers.length > 0);
    const [answer] = answers;
    return (answer?.kind === "outcome" && answer.call) || answer;
  }

  /** The sum, which is null in the initial state, and the position. */
  state(name = "in/a", shard = "main"): readonly [number | null, number] {
    const answer = this.ask({ kind: "state", handler: "bill", name }, shard);
    if (answer.kind !== "state") throw new Error(JSON.stringify(answer));
    return [answer.state && JSON.parse(answer.state.json).sum, answer.position];
  }

  replay(log: string | null = "in/a", seq = 0) {
    const from = log === null ? { timestamp: 0 } : { seq };
    return this.operate({ kind: "replay", log, from, emits: false, at: this.now });
  }

  trim(before: number, force = false): void {
    this.do({ kind: "trim", name: "in/a", before, force });
  }
}

export const returned = (sum: number) => ({ status: "returned", json: `${sum}` });

import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { require } from "../checks/finding.ts";
import { Client, type Ground, isDefinite, outcomeOf, unexpected } from "./client.ts";
import type { LogHistory, OpenAppend } from "./history.ts";
import { encodeBatch } from "./payload.ts";

/** Appends without a producer, and without retries. Some appends have a condition. */
export class Appender extends Client {
  readonly #log: LogHistory;
  #isThere = false;

  constructor(ground: Ground, log: LogHistory) {
    super(ground);
    this.#log = log;
  }

  protected act(): void {
    if (!this.#isThere) this.#create();
    else if (this.ground.world.random.chance(0.15)) this.#appendTwo();
    else this.#append();
  }

  #create(): void {
    const { name } = this.#log;
    const { histories } = this.ground;
    const invoked = histories.tick();
    this.askOnce({ kind: "command", command: createCommand(name) }, (answer) => {
      if (answer.kind === "outcome" && answer.outcome.kind === "created") {
        histories.sawTail(this.#log, invoked, answer.outcome.tail);
        this.#isThere = true;
      }
    });
  }

  #append(): void {
    const { open, command } = this.#begin();
    this.askOnce({ kind: "command", command }, (answer) => this.#answered(open, answer));
  }

  /** Two appends in one request may share an entry, and keep their order. */
  #appendTwo(): void {
    const both = [this.#begin(), this.#begin()];
    this.askOnce({ kind: "commands", commands: both.map(({ command }) => command) }, (answer) => {
      for (const [at, { open }] of both.entries()) {
        const own = answer.kind === "outcomes" ? answer.answers[at] : answer;
        if (own) this.#answered(open, own);
      }
      const [first = null, second = null] = both.map(({ open }) => open.start);
      require(first === null || second === null || first < second, "order of commands", () =>
        `two appends were put at ${first} and ${second}`);
    });
  }

  #begin(): { readonly open: OpenAppend; readonly command: Command } {
    const { histories, world } = this.ground;
    const { random, plan } = world;
    const { name, knownTail } = this.#log;
    const records = histories.newRecords(random.between(1, plan.clients.batchMax));
    const expectedSeq = random.chance(0.3) ? knownTail + (random.chance(0.2) ? 1 : 0) : null;
    const open = histories.invoke(this.#log, records, expectedSeq);
    const batch = { count: records.length, records: encodeBatch(records, random) };
    return { open, command: appendCommand(name, batch, { expectedSeq }) };
  }

  #answered(open: OpenAppend, answer: Answer): void {
    const { histories } = this.ground;
    const outcome = outcomeOf(answer);
    if (outcome.kind === "appended") {
      const right = !outcome.duplicate && outcome.end === outcome.start + open.records.length;
      require(right, "answers", () => `an append was answered by ${JSON.stringify(outcome)}`);
      histories.acknowledge(this.#log, open, outcome);
    } else if (outcome.kind === "refused") {
      const { refusal } = outcome;
      histories.fail(open);
      if (refusal.reason !== "sequence-mismatch" || refusal.tail === open.expected)
        unexpected("an append", refusal);
      histories.sawTail(this.#log, open.invoked, refusal.tail);
    } else if (outcome.kind === "failure" && isDefinite(outcome)) {
      histories.fail(open);
    }
  }
}

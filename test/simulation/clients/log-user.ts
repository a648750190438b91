import type { Outcome } from "../../../src/log/outcome.ts";
import { appendCommand } from "../../../src/log/state.ts";
import type { AppendCommand, Command } from "../../../src/log/types.ts";
import type { Answer, Failure, QueryAnswer } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import type { LogObservation } from "../checks/observations.ts";
import { Client, isDefinite, outcomeOf } from "./client.ts";
import type { LogHistory, OpenAppend } from "./history.ts";
import { encodeBatch } from "./payload.ts";

/** Uses logs that other clients may change at any time: every answer is judged by the index that it names. */
export abstract class LogUser extends Client {
  protected command(log: LogHistory, command: Command, done: (answer: Answer) => void = () => {}): void {
    this.askOnce({ kind: "command", command }, (answer) => {
      this.heard(log, outcomeOf(answer));
      done(answer);
    });
  }

  protected heard(log: LogHistory, outcome: Outcome | Failure): void {
    if (outcome.kind === "created" || outcome.kind === "altered") {
      log.isThere = true;
      // A repeated fence answers with an earlier tail.
      if (outcome.kind === "created" || !outcome.duplicate) log.knownTail = outcome.tail;
    }
    const isMissing = outcome.kind === "refused" && /^log-(not-found|gone)$/.test(outcome.refusal.reason);
    if (outcome.kind === "deleted" || isMissing) log.isThere = false;
  }

  protected append(log: LogHistory, parts: Pick<AppendCommand, "closes">): void {
    const { histories, world } = this.ground;
    const records = histories.newRecords(world.random.between(1, world.plan.clients.batchMax));
    const open = histories.invoke(log, records, null);
    const batch = { count: records.length, records: encodeBatch(records, world.random) };
    this.command(log, appendCommand(log.name, batch, parts), (answer) => this.appended(log, open, answer));
  }

  protected appended(log: LogHistory, open: OpenAppend, answer: Answer): void {
    const { histories } = this.ground;
    const outcome = outcomeOf(answer);
    if (outcome.kind === "appended") histories.acknowledge(log, open, outcome);
    else if (outcome.kind === "refused" || (outcome.kind === "failure" && isDefinite(outcome)))
      histories.fail(open);
  }

  /** At any node, by default from anywhere in the log. */
  protected read(log: LogHistory, from = this.#drawStart(log)): void {
    const { histories, world } = this.ground;
    const { random } = world;
    const { name } = log;
    const limits = { recordsMax: random.pick([1, 5, 50]), bytesMax: random.pick([1, 10_000]), waitMs: 0 };
    const query = { kind: "page", name, from, until: null, ...limits } as const;
    const consistency = random.pick(["linearizable", "local"] as const);
    const least = consistency === "linearizable" ? histories.acknowledgedIndex : 0;
    this.askOnce({ kind: "query", query, consistency, minIndex: toIndex(0) }, (answer) => {
      if (answer.kind === "result") this.#saw(log, from, least, answer);
    });
  }

  #drawStart({ knownTail }: LogHistory): LogObservation["from"] {
    const { random } = this.ground.world;
    const seq = random.below(knownTail + 2);
    const count = random.between(1, 5);
    return random.pick([{ at: "earliest" }, { at: "earliest" }, { at: "seq", seq }, { at: "last", count }]);
  }

  #saw(log: LogHistory, from: LogObservation["from"], least: number, { result, index }: QueryAnswer): void {
    require(index >= least, "read covers what was acknowledged", () => `index ${index} is below ${least}`);
    log.logObservations.push({ name: log.name, from, index, result });
    log.isThere = result.kind === "page";
    if (result.kind === "page") log.knownTail = result.tail;
  }
}

import { appendCommand, createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { type Ground, outcomeOf } from "./client.ts";
import type { LogHistory } from "./history.ts";
import { LogUser } from "./log-user.ts";
import { encodeBatch } from "./payload.ts";

/** How many large batches it takes to fill a node's storage. */
const batchesMin = 12;

/** Fills the storage with one log, until records are refused. Then it makes room, and begins again. */
export class Filler extends LogUser {
  readonly #log: LogHistory;
  #isFull = false;
  /** Whether an append has just succeeded. */
  #isFilling = false;

  constructor(ground: Ground, log: LogHistory) {
    super(ground);
    this.#log = log;
  }

  /** It doesn't think between its appends, or few runs would last until the storage is full. */
  override start(): void {
    if (this.#isFilling && !this.ground.world.healed) this.act();
    else super.start();
    this.#isFilling = false;
  }

  protected act(): void {
    const { random } = this.ground.world;
    const { name, knownTail } = this.#log;
    if (!this.#log.isThere) this.#ask(createCommand(name));
    else if (!this.#isFull) this.#fill();
    else
      this.#ask(
        random.pick([
          { kind: "delete", name },
          { kind: "trim", name, before: knownTail },
        ]),
      );
  }

  #ask(command: Command): void {
    this.command(this.#log, command, (answer) => this.#answered(answer));
  }

  #fill(): void {
    const { histories, world } = this.ground;
    const records = histories.newRecords(1);
    const open = histories.invoke(this.#log, records, null);
    const bytesMax = world.plan.options.storageBytesMax / batchesMin;
    const batch = { count: 1, records: encodeBatch(records, world.random, bytesMax, bytesMax * 0.75) };
    // Each of its own, as of many clients that append once.
    const producer = { id: `filler-${records[0]}`, epoch: 0, seq: 0 };
    this.command(this.#log, appendCommand(this.#log.name, batch, { producer }), (answer) => {
      this.#answered(answer);
      this.#isFilling = outcomeOf(answer).kind === "appended";
      this.appended(this.#log, open, answer);
    });
  }

  #answered(answer: Answer): void {
    if (answer.kind === "failure") this.#isFull ||= answer.reason === "storage-full";
    else this.#isFull = false;
    if (this.#isFull) this.ground.world.coverage.count("reached: the storage was full");
  }
}

import { createCommand } from "../../../src/log/state.ts";
import type { QueryAnswer } from "../../../src/protocol/transport/requests.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import type { Ground } from "./client.ts";
import type { LogHistory } from "./history.ts";
import { LogUser } from "./log-user.ts";
import { recordsIn } from "./payload.ts";

/** Creates, fills, trims, reads and deletes a log of its own, over and over. */
export class Churner extends LogUser {
  readonly #log: LogHistory;
  #tokens = 0;

  constructor(ground: Ground, log: LogHistory) {
    super(ground);
    this.#log = log;
  }

  protected act(): void {
    const { random, plan } = this.ground.world;
    const { name } = this.#log;
    const kind = random.pick([
      ...(plan.clock.isExact ? (["fence", "fence"] as const) : []),
      "create",
      "create",
      "append",
      "append",
      "trim",
      "metadata",
      "delete",
      "read",
      "read",
    ] as const);
    if (kind === "append") this.append(this.#log, { closes: false });
    else if (kind === "read") this.#read();
    else if (kind === "trim") this.#trim();
    else if (kind === "metadata") this.#metadata();
    else if (kind === "fence") this.command(this.#log, { kind, name, token: `${name}/${this.#tokens++}` });
    else this.command(this.#log, kind === "create" ? createCommand(name) : { kind, name });
  }

  /** It learns the tail only from its appends. */
  protected override heard(): void {}

  #trim(): void {
    const before = this.ground.world.random.between(0, this.#log.knownTail);
    this.command(this.#log, { kind: "trim", name: this.#log.name, before });
  }

  #metadata(): void {
    const { random } = this.ground.world;
    const value = random.chance(0.2) ? null : Uint8Array.of(random.between(0, 255));
    const key = random.pick(["a", "b"]);
    this.command(this.#log, { kind: "metadata", name: this.#log.name, key, value, expectedVersion: null });
  }

  /** From the beginning of the incarnation that the node has. */
  #read(): void {
    const { histories, world } = this.ground;
    const limits = { recordsMax: world.random.pick([1, 50]), bytesMax: 10_000, waitMs: 0 };
    const query = {
      kind: "page",
      name: this.#log.name,
      from: { at: "earliest" },
      until: null,
      ...limits,
    } as const;
    const consistency = world.random.pick(["linearizable", "local"] as const);
    const invoked = histories.tick();
    this.askOnce({ kind: "query", query, consistency, minIndex: toIndex(0) }, (answer) => {
      if (answer.kind === "result") this.#saw(answer, invoked, consistency === "linearizable");
    });
  }

  #saw({ result, index }: QueryAnswer, invoked: number, isLinearizable: boolean): void {
    if (result.kind !== "page") {
      this.#log.tails.push({ index, tail: null });
      return;
    }
    const { from, next, tail, batches } = result;
    const records = recordsIn(batches, from, next);
    require(records.length === next - from, "pages", () =>
      `[${from}, ${next}) has ${records.length} records`);
    const tailMax = isLinearizable ? tail : Number.POSITIVE_INFINITY;
    const returned = this.ground.histories.tick();
    this.#log.observations.push({ invoked, returned, from, records, tailMin: tail, tailMax });
    this.#log.tails.push({ index, tail });
  }
}

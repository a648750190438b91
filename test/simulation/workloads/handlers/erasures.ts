import { TimberlineError } from "../../../../src/client/errors.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Letter } from "../../../../src/handlers/rules/letters.ts";
import { require } from "../../checks/finding.ts";
import { decodeBatch } from "../../clients/payload.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { isErasedBy } from "./journal.ts";
import { send } from "./operators.ts";
import type { Chain } from "./stage.ts";
import { outboxesIn, valuesIn } from "./stored.ts";

/** Something that a shard keeps for a log. All copies of a record have the same `item`. */
interface Copy {
  readonly log: string;
  readonly item: string;
  readonly place: string;
}

/** Erases logs and prefixes. What they had when an erasure began must be gone for good once it returns. */
export class Erasures {
  readonly #world: ClusterWorld;
  readonly #oracle: Oracle;
  readonly #stages: Chain;
  readonly #erased = new Set<string>();

  constructor(world: ClusterWorld, oracle: Oracle, stages: Chain) {
    this.#world = world;
    this.#oracle = oracle;
    this.#stages = stages;
  }

  /** Erases a log or its prefix, and starts over until that succeeds. */
  async erase(client: Timberline, log: string): Promise<void> {
    const world = this.#world;
    const selection = world.random.chance(0.6) ? { log } : { prefix: log.replace(/[^/]+$/, "") };
    const copies = [...this.#copies()].filter((copy) => isErasedBy(selection, copy.log));
    world.say(() => `operator: erases ${JSON.stringify(selection)}`);
    for (const { journal } of this.#stages) journal.erasures.push(selection);
    while ((await send(world, "erase", client.erase(selection))) instanceof TimberlineError)
      await world.sleep(500);
    for (const { item, place } of copies) {
      this.#erased.add(item);
      world.coverage.count(`handlers: erased from ${place}`);
    }
    this.check();
  }

  /** Throws `Finding`. */
  check(): void {
    if (this.#erased.size === 0) return;
    for (const { item, place } of this.#copies())
      require(!this.#erased.has(item), "an erasure leaves no copy", () => `${item} is in ${place}`);
  }

  *#copies(): Generator<Copy> {
    const { ledgers } = this.#oracle;
    for (const log of new Set(ledgers.flatMap(({ names }) => names))) {
      const version = this.#oracle.find(log);
      if (version?.deleted === false)
        yield* copiesOf(log, version.records.slice(version.state.start), "a log");
    }
    for (const ledger of ledgers)
      for (const { name } of this.#stages) {
        for (const { log, records } of outboxesIn(ledger, name).flatMap(({ outputs }) => outputs))
          yield* copiesOf(log, decodeBatch(records), "an outbox");
        for (const { output } of valuesIn(ledger, handlerKeys.timers(name)))
          yield* copiesOf(output.log, decodeBatch(output.records), "a timer");
        for (const letter of valuesIn(ledger, handlerKeys.letters(name))) yield* this.#copiesIn(letter);
      }
  }

  #copiesIn({ log, seq, count, output }: Letter): readonly Copy[] {
    if (output !== null) return copiesOf(output.log, decodeBatch(output.records), "a letter");
    const source = this.#oracle.history(log).find(({ records }) => records.length >= seq + count);
    return copiesOf(log, source?.records.slice(seq, seq + count) ?? [], "a letter");
  }
}

const copiesOf = (log: string, records: readonly number[], place: string): readonly Copy[] =>
  records.map((record) => ({ log, item: `record ${record} of ${log}`, place }));

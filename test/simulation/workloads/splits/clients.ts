/**
 * The clients of the simulation of splits. They use the production routing, sometimes with an outdated shard
 * map, so their requests also reach shards that no longer own the log.
 */

import type { AppendOutcome, Outcome } from "../../../../src/log/outcome.ts";
import { appendCommand, createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import type { AppendCommand, Batch, Command } from "../../../../src/log/types.ts";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { linearizableRead, notOlderThan } from "../../../../src/routing/context.ts";
import { require } from "../../checks/finding.ts";
import type { Histories, LogHistory, OpenAppend } from "../../clients/history.ts";
import { encodeBatch, recordsIn } from "../../clients/payload.ts";
import { metadataQuery, pageQuery } from "../../cluster/answers.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import { DIRECT_LOGS, DirectClient } from "../../cluster/direct-client.ts";
import type { ClusterWorld } from "../../cluster/world.ts";

/** What clients share. */
export interface Ground {
  readonly world: ClusterWorld;
  readonly cluster: Cluster;
  /** The histories of the steady logs, which are never trimmed or deleted. */
  readonly histories: Histories;
  /** The most bytes that pad a record. */
  readonly paddingMax: number;
}

const steadyLogs = 6;

/** By its leader's clock, the append began before its log was created. */
const isOvertaken = (outcome: Outcome): boolean =>
  outcome.kind === "refused" && outcome.refusal.reason === "overtaken";

export function runClients(ground: Ground): Promise<unknown> {
  const { world } = ground;
  const thinkMsMax = world.random.pick([300, 1_000, 3_000]);
  const kinds = [Producer, Producer, Appender, Reader, Reader, Churner, Churner, Churner];
  const clients = kinds.map((Kind, id) => new Kind(ground, `client-${id}`));
  return Promise.all(clients.map((client) => world.loop(thinkMsMax, () => client.act())));
}

/** A client acts, thinks, and acts again, until the faults are over. */
abstract class Client {
  protected readonly ground: Ground;
  protected readonly id: string;
  /** Its isolates. One that it seldom uses has an old map of the shards. */
  readonly #isolates: DirectClient[];

  constructor(ground: Ground, id: string) {
    this.ground = ground;
    this.id = id;
    this.#isolates = [0, 1].map(() => new DirectClient(ground.cluster));
  }

  abstract act(): Promise<void>;

  protected get isolate(): DirectClient {
    const { world, cluster } = this.ground;
    if (world.random.chance(0.05)) this.#isolates[0] = new DirectClient(cluster);
    return this.#isolates[world.random.chance(0.1) ? 1 : 0] as DirectClient;
  }

  protected anySteady(): LogHistory {
    return this.ground.histories.log(`${DIRECT_LOGS}steady-${this.ground.world.random.below(steadyLogs)}`);
  }

  /** A steady log that exists. Returns null if it may not exist yet. */
  protected async steady(): Promise<LogHistory | null> {
    const log = this.anySteady();
    if (log.isThere) return log;
    const outcome = await this.isolate.command(createCommand(log.name));
    log.isThere ||= outcome.kind === "created";
    return null;
  }

  protected draw(): Batch & { readonly numbers: readonly number[] } {
    const { random } = this.ground.world;
    const numbers = this.ground.histories.newRecords(random.between(1, 3));
    return { numbers, count: numbers.length, records: encodeBatch(numbers, random, this.ground.paddingMax) };
  }

  /** Checks a promise about a log. */
  protected expect({ name }: LogHistory, isKept: boolean, property: string, seen: unknown): void {
    require(isKept, property, () => `${this.id} got for ${name}: ${JSON.stringify(seen)}`);
  }
}

/**
 * Sends each batch until it is acknowledged. Much later it may send its last batch of a log again, maybe to
 * another shard.
 */
class Producer extends Client {
  readonly #last = new Map<string, { readonly append: OpenAppend; readonly command: AppendCommand }>();

  async act(): Promise<void> {
    const { histories, world } = this.ground;
    const log = this.anySteady();
    let batch = this.#last.get(log.name);
    if (batch === undefined || (batch.append.outcome === "acknowledged" && world.random.chance(0.8))) {
      const drawn = this.draw();
      const producer = { id: this.id, epoch: 0, seq: (batch?.command.producer?.seq ?? -1) + 1 };
      const command = appendCommand(log.name, drawn, { producer, creates: "typed" });
      batch = { append: histories.invoke(log, drawn.numbers, null), command };
      this.#last.set(log.name, batch);
    }
    const outcome = await this.isolate.command(batch.command);
    if (outcome instanceof ProblemError || isOvertaken(outcome)) return;
    const isSame = outcome.kind === "appended" && (batch.append.start ?? outcome.start) === outcome.start;
    this.expect(log, isSame, "exactly once", outcome);
    if (outcome.kind !== "appended") return;
    histories.acknowledge(log, batch.append, outcome);
    log.isThere = true;
    if (outcome.duplicate) world.coverage.count("reached: a retry was a duplicate");
  }
}

/** Appends without a producer, and reads its own writes at any replica. */
class Appender extends Client {
  readonly #own = new Map<string, AppendOutcome>();
  #minIndex = 0;

  async act(): Promise<void> {
    const log = await this.steady();
    if (log === null) return;
    if (this.ground.world.random.chance(0.7)) await this.#append(log);
    const own = this.#own.get(log.name);
    if (own === undefined) return;
    const answer = await this.isolate.query(
      { kind: "describe", name: log.name },
      notOlderThan(this.#minIndex),
    );
    if (answer instanceof ProblemError) return;
    const { result } = answer;
    this.expect(log, result.kind === "description" && result.tail >= own.end, "own writes", answer);
  }

  async #append(log: LogHistory): Promise<void> {
    const { histories } = this.ground;
    const drawn = this.draw();
    const append = histories.invoke(log, drawn.numbers, null);
    const outcome = await this.isolate.command(appendCommand(log.name, drawn));
    if (outcome instanceof ProblemError || isOvertaken(outcome)) {
      if (outcome.kind !== "outcome-unknown") histories.fail(append);
      return;
    }
    this.expect(log, outcome.kind === "appended", "names are found", outcome);
    if (outcome.kind !== "appended") return;
    histories.acknowledge(log, append, outcome);
    this.#own.set(log.name, outcome);
    this.#minIndex = Math.max(this.#minIndex, outcome.index);
  }
}

/** Reads the ends of steady logs, waits there, and lists all logs. */
class Reader extends Client {
  async act(): Promise<void> {
    const { random, timeoutMs } = this.ground.world;
    const log = await this.steady();
    if (log === null) return;
    if (random.chance(0.2)) await this.#list();
    else if (random.chance(0.5))
      await this.isolate.query(pageQuery(log.name, { at: "tail" }, random.between(1, 3) * timeoutMs));
    else await this.#read(log);
  }

  async #read(log: LogHistory): Promise<void> {
    const { histories } = this.ground;
    const invoked = histories.tick();
    const answer = await this.isolate.query(pageQuery(log.name, { at: "last", count: 5 }));
    if (answer instanceof ProblemError) return;
    this.expect(log, answer.result.kind === "page", "names are found", answer);
    if (answer.result.kind !== "page") return;
    const { batches, from, next, tail } = answer.result;
    const records = recordsIn(batches, from, next);
    log.observations.push({
      invoked,
      returned: histories.tick(),
      from,
      records,
      tailMin: tail,
      tailMax: tail,
    });
  }

  async #list(): Promise<void> {
    const due = this.ground.histories.all().filter(({ isThere }) => isThere);
    const names = await this.isolate.list();
    if (names instanceof ProblemError) return;
    for (const log of due) this.expect(log, names.includes(log.name), "lists are whole", names);
  }
}

/**
 * Creates, forks, trims and deletes logs under a growing set of names. The oracle checks what that commits
 * and answers.
 */
class Churner extends Client {
  async act(): Promise<void> {
    const { world, cluster } = this.ground;
    const { random } = world;
    const name = this.#name();
    const version = cluster.oracle.find(name);
    if (random.chance(0.25)) {
      const query = random.pick([
        pageQuery(name, { at: "earliest" }),
        metadataQuery(`${name}0`),
        metadataQuery(name),
      ]);
      await this.isolate.query(query, random.chance(0.6) ? linearizableRead : notOlderThan(0));
    } else if (version === null || version.deleted || random.chance(0.1))
      await this.#send(this.#creation(name));
    else await this.#send(this.#change(name, version.records.length));
  }

  #name(): string {
    const { random, events } = this.ground.world;
    return `${DIRECT_LOGS}${random.below(5 + Math.min(12, Math.floor(events / 250)))}`;
  }

  async #send(command: Command): Promise<void> {
    const outcome = await this.isolate.command(command);
    const { coverage } = this.ground.world;
    if (outcome instanceof ProblemError) return;
    coverage.count(
      `client: ${outcome.kind === "refused" ? `refused, ${outcome.refusal.reason}` : outcome.kind}`,
    );
  }

  #creation(name: string): Command {
    const { random, timeoutMs } = this.ground.world;
    if (random.chance(0.2)) return appendCommand(name, this.draw(), { creates: "typed" });
    const sourceName = random.chance(0.3) ? `${DIRECT_LOGS}steady-${random.below(steadyLogs)}` : this.#name();
    const fork = random.chance(0.5) ? { sourceName, anchor: null, subOffset: 0, at: null } : null;
    const retention = random.chance(0.3) ? { ...keepAll, ageMs: timeoutMs * random.between(1, 10) } : keepAll;
    const settings = {
      ...defaultSettings,
      retention,
      ttlS: random.chance(0.3) ? random.between(1, 6) : null,
    };
    return createCommand(name, { settings, fork, batch: random.chance(0.5) ? this.draw() : null });
  }

  #change(name: string, tail: number): Command {
    const { random, timeoutMs } = this.ground.world;
    const deed = random.pick(["append", "append", "append", "trim", "consumer", "delete", "delete"] as const);
    if (deed === "append") return appendCommand(name, this.draw());
    if (deed === "trim") return { kind: deed, name, before: random.below(tail + 1) };
    if (deed === "delete") return { kind: deed, name };
    const lease = { holder: this.id, leaseMs: timeoutMs * random.between(1, 10) };
    return {
      kind: deed,
      name,
      consumer: "c",
      position: random.below(tail + 1),
      expectedVersion: null,
      ...lease,
    };
  }
}

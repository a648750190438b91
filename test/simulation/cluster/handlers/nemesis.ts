import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Status } from "../../../../src/protocol/transport/status.ts";
import { decodeBatch } from "../../clients/payload.ts";
import type { Ledger } from "../../splits/ledger.ts";
import type { Machine } from "../../splits/machine.ts";
import type { Barrier, Network } from "../../splits/network.ts";
import type { SplitWorld } from "../../splits/world.ts";
import { committedMap, handlersIn, outboxesIn, valueIn } from "./stored.ts";

/** Causes faults at the worst moments for handlers, and counts the rare states that a run reaches. */
export class HandlerNemesis {
  /** The chance of each fault of a call to a runner. */
  readonly runnerFaults: number;
  /** The chance that another shard stores an output, but its answer is lost. */
  readonly lostAnswers: number;
  readonly #ambushes: number;
  readonly #evictions: number;
  readonly #world: SplitWorld;
  readonly #network: Network;
  /** The instance of each machine at its last step. */
  readonly #instances = new Map<Machine, number>();

  constructor(world: SplitWorld, network: Network) {
    this.runnerFaults = world.random.pick([0, 0, 0.02, 0.15]);
    this.#ambushes = world.random.pick([0, 0.03, 0.1, 0.15]);
    this.lostAnswers = world.random.pick([0, 0, 0.3]);
    this.#evictions = world.random.pick([0, 0.7]);
    this.#world = world;
    this.#network = network;
  }

  /** A leader is about to write a cursor, or to send an output. */
  ambush(leader: Machine): void {
    const world = this.#world;
    const { random, scheduler, timeoutMs } = world;
    if (!world.strikes(this.#ambushes, "a leader is lost amid its outputs")) return;
    if (random.chance(0.5)) {
      scheduler.after(random.float() * 150, () => world.healed || leader.crash(random.pick([0, timeoutMs])));
      return;
    }
    // It still reaches the other shards.
    const barrier: Barrier = (from, to) => from.shard === to.shard && (from === leader || to === leader);
    this.#network.barriers.add(barrier);
    scheduler.after((1 + 2 * random.float()) * timeoutMs, () => this.#network.barriers.delete(barrier));
    // Followers that hear of a suspect leader elect another one well before their timeout.
    const suspicion = { kind: "leader", suspects: [leader.id] } as const;
    for (const peer of this.#network.machines.filter((one) => one.shard === leader.shard && one !== leader))
      scheduler.after(0, () => peer.request(suspicion, timeoutMs, true, () => {}));
  }

  stepped(machine: Machine, before: Status | null): void {
    const world = this.#world;
    const { status, instance, shard } = machine;
    const hasRestarted = this.#instances.get(machine) !== instance;
    this.#instances.set(machine, instance);
    if (status?.role !== "leader") return;
    const ledger = this.#network.oracle.ledgers.find((one) => one.shard === shard);
    if (ledger === undefined) return;
    if (before?.role !== "leader" || before.currentTerm !== status.currentTerm) this.#elected(ledger);
    else if (hasRestarted && before.asleep) {
      const work = valueIn(ledger, handlerKeys.due()) !== null ? "with" : "without";
      world.coverage.count(`handlers: a sleeping leader restarts from its hints, ${work} work`);
    } else if (status.asleep && !before.asleep && world.strikes(this.#evictions, "eviction in sleep"))
      world.scheduler.after(world.random.float() * 300, () => world.healed || machine.crash(0));
  }

  #elected(ledger: Ledger): void {
    const { coverage } = this.#world;
    const { oracle } = this.#network;
    const handlers = handlersIn(ledger);
    for (const handler of handlers) {
      const [unprocessed] = mapKeys.unprocessed(handler).ids(committedMap(ledger));
      coverage.count(`handlers: a new leader has ${unprocessed ? "" : "no "}unprocessed logs`);
    }
    const outputs = handlers.flatMap((one) => outboxesIn(ledger, one)).flatMap((outbox) => outbox.outputs);
    if (
      outputs.some(({ log, records }) => !oracle.find(log)?.records.includes(decodeBatch(records)[0] ?? -1))
    )
      coverage.count("handlers: an election between a cursor and its outputs");
  }
}

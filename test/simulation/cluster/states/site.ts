import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import type { Permissions } from "../../../../src/protocol/auth/grant.ts";
import type { Ledger } from "../../splits/ledger.ts";
import type { Machine } from "../../splits/machine.ts";
import type { Oracle } from "../../splits/oracle.ts";
import { bootstrap } from "../../splits/simulate.ts";
import type { SplitWorld } from "../../splits/world.ts";
import { Edge } from "../edge.ts";
import type { Backup } from "../handlers/backups.ts";
import { type Code, Deployments } from "../handlers/deployments.ts";
import { SimulatedHandlerHost } from "../handlers/host.ts";
import { HandlerNemesis } from "../handlers/nemesis.ts";
import { foreverMs } from "../handlers/pipeline.ts";
import { ClusterNetwork } from "../network.ts";
import { regions } from "../plan.ts";
import { LotCode, lotLogs } from "./lot-code.ts";
import type { StatePlan } from "./plan.ts";
import { firstShape, nextShape, type Shape } from "./shapes.ts";

export type Role = "user" | "operator";

const user: Permissions = { actions: ["state"], prefix: lotLogs.replace("*", "") };

/** The application: its code, its Worker, and the cluster that the Worker uses now. */
export class Site {
  readonly code: LotCode;
  readonly edges: Readonly<Record<Role, Edge>>;
  /** The shape of each release so far. */
  readonly shapes: Shape[] = [firstShape];
  network: ClusterNetwork;
  readonly #world: SplitWorld;
  readonly #deployments: Deployments;

  constructor(world: SplitWorld, plan: StatePlan) {
    this.#world = world;
    this.code = new LotCode(world, plan, () => this.oracle);
    this.#deployments = new Deployments(world, this.#declare());
    this.network = this.#newCluster();
    const newEdge = () => new Edge(world, this.network, world.random.pick(regions));
    this.edges = { user: newEdge(), operator: newEdge() };
    this.edges.user.bindings.mount = { prefix: "", authorize: async () => user };
  }

  get oracle(): Oracle {
    return this.network.oracle;
  }

  get release(): number {
    return this.shapes.length - 1;
  }

  get shape(): Shape {
    return this.shapes.at(-1) ?? firstShape;
  }

  get voters(): readonly Machine[] {
    return this.oracle.ledgers.flatMap(({ shard, configuration }) =>
      configuration.voters.map((id) => this.network.machine(shard, id)),
    );
  }

  ledgerOf(log: string): Ledger {
    return this.oracle.ledgers.find((ledger) => hasSlot(ledger.slots(), slotOf(log))) as Ledger;
  }

  /** The Worker gets the next release at once. Each node keeps its code and its sockets until it restarts. */
  deploy(): void {
    const { random } = this.#world;
    this.shapes.push(nextShape(random, this.shape));
    this.#world.say(() => `release ${this.release} has ${JSON.stringify(this.shape)}`);
    this.#deployments.rollOut(this.#declare(), random.pick([0, 2_000, 8_000]));
    for (const edge of Object.values(this.edges)) {
      edge.bindings.VERSION = { id: "", tag: "", timestamp: new Date(this.release).toISOString() };
      edge.restart();
    }
  }

  /** Shuts the cluster down, and restores a backup into a new one. The readers go on meanwhile. */
  async restore(backup: Backup): Promise<void> {
    this.#world.say(() => "the backup is restored");
    this.#deployments.finishRollout();
    for (const machine of this.network.machines) machine.crash(foreverMs);
    this.network = this.#newCluster();
    for (const edge of Object.values(this.edges)) edge.restart(this.network);
    bootstrap(this.#world, this.network);
    await backup.restore(this.edges.operator);
  }

  #declare(): Code {
    const definition = this.code.define(this.shape);
    declarations().splice(0, declarations().length, definition);
    return [definition];
  }

  #newCluster(): ClusterNetwork {
    const world = this.#world;
    const network = new ClusterNetwork(world);
    const nemesis = new HandlerNemesis(world, network);
    const deployments = this.#deployments;
    network.handlers = {
      hostOf: (machine) => new SimulatedHandlerHost(machine, { world, network, nemesis, deployments }),
      stepped: (machine, before) => nemesis.stepped(machine, before),
    };
    return network;
  }
}

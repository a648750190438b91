import { hasSlot, slotOf } from "../../../../src/log/slot.ts";
import type { Permissions } from "../../../../src/protocol/auth/grant.ts";
import type { Cluster } from "../../cluster/cluster.ts";
import type { Deployments } from "../../cluster/deployments.ts";
import { Edge } from "../../cluster/edge.ts";
import type { Ledger } from "../../cluster/ledger.ts";
import type { Machine } from "../../cluster/machine.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import type { Setting } from "../workloads.ts";
import { LotCode, lotLogs } from "./lot-code.ts";
import { firstShape, nextShape, type Shape } from "./shapes.ts";

export type Role = "user" | "operator";

const user: Permissions = { subject: null, actions: ["state"], prefix: lotLogs.replace("*", "") };

/** The application: its code, its Worker, and the cluster that the Worker uses now. */
export class Auction {
  readonly code: LotCode;
  readonly edges: Readonly<Record<Role, Edge>>;
  /** The shape of each release so far. */
  readonly shapes: Shape[] = [firstShape];
  /** The version of the deployment that brought each release. Other workloads deploy too. */
  readonly #versions: number[] = [];
  readonly #world: ClusterWorld;
  readonly #deployments: Deployments;

  constructor({ cluster, deployments, operator }: Setting) {
    this.#world = cluster.world;
    this.#deployments = deployments;
    this.code = new LotCode(cluster.world, () => this.oracle);
    this.edges = { user: new Edge(cluster), operator: operator.edge };
    this.edges.user.mount = { prefix: "", authorize: async () => user };
    this.#deployShape(0);
  }

  get cluster(): Cluster {
    return this.#deployments.cluster;
  }

  get oracle(): Oracle {
    return this.cluster.oracle;
  }

  get release(): number {
    return this.shapes.length - 1;
  }

  get shape(): Shape {
    return this.shapes.at(-1) ?? firstShape;
  }

  get voters(): readonly Machine[] {
    return this.oracle.ledgers.flatMap((ledger) => this.cluster.votersOf(ledger));
  }

  ledgerOf(log: string): Ledger {
    return this.oracle.ledgers.find((ledger) => hasSlot(ledger.slots(), slotOf(log))) as Ledger;
  }

  /** The Worker gets the next release at once. Each node keeps its code and its sockets until it restarts. */
  deploy(): void {
    const { random } = this.#world;
    this.shapes.push(nextShape(random, this.shape));
    this.#world.say(() => `release ${this.release} has ${JSON.stringify(this.shape)}`);
    this.#world.coverage.count("fault: deployment");
    this.#deployShape(random.pick([0, 2_000, 8_000]));
  }

  /** The shape that a version of the code has. */
  shapeIn(version: number): Shape {
    return this.shapes[this.#versions.findLastIndex((one) => one <= version)] ?? firstShape;
  }

  #deployShape(spreadMs: number): void {
    this.#deployments.deploy("states", [this.code.define(this.shape)], spreadMs);
    this.#versions.push(this.#deployments.newest.version);
  }
}

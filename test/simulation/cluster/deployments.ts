import { api } from "../../../src/entry/isolate-api.ts";
import { createWholeApp } from "../../../src/entry/timberline.ts";
import type { HandlerDefinition } from "../../../src/handlers/runner/definition.ts";
import { registerHandler } from "../../../src/handlers/runner/registry.ts";
import { isolateLocal } from "../../../src/isolate/isolate-local.ts";
import { createApi } from "../../../src/routing/context.ts";
import "../platform/cloudflare-workers.ts";
import type { Place } from "../platform/io-context.ts";
import type { Random } from "../world/random.ts";
import { type Build, Cluster } from "./cluster.ts";
import { Machine } from "./machine.ts";
import { RunnerObject } from "./runner.ts";
import { VersionAudit } from "./versions.ts";
import type { ClusterWorld } from "./world.ts";

const { TimberlineNode } = await import("../../../src/entry/timberline-node.ts");

export type Code = readonly HandlerDefinition[];

interface Release {
  readonly version: number;
  readonly code: Code;
}

/** What a deployment makes of a handler: it stays, is replaced with its variant, or is removed. */
export const drawVariant = (random: Random, usual: HandlerDefinition, ...variant: Code): Code =>
  random.pick([[usual], [usual], [usual], variant, variant, []]);

/**
 * The deployed Worker, with the handlers of all workloads. Workers get a new release at once, and the nodes
 * restart one by one. A runner keeps its release until it resets itself, or until the faults are over.
 */
export class Deployments implements Build {
  readonly NodeClass = TimberlineNode;
  readonly app = isolateLocal(() => createWholeApp(createApi(api.world)));
  readonly versions = new VersionAudit();
  readonly world: ClusterWorld;
  /** The cluster that the Worker uses now. */
  cluster: Cluster;
  newest: Release = { version: 0, code: [] };
  /** The handlers that each workload has declared last. */
  readonly #parts = new Map<string, Code>();
  readonly #running = new Map<Machine, Release>();
  /** When a machine last stopped running each release. */
  readonly #leftAt = new Map<Release, number>();

  constructor(world: ClusterWorld) {
    this.world = world;
    this.cluster = new Cluster(world, this);
  }

  createRunner(cluster: Cluster, name: string, region: string): RunnerObject {
    return new RunnerObject(cluster, name, region, this);
  }

  load(place: Place): object {
    const { version, code } = this.#releaseOf(place);
    const lacksCode = place instanceof RunnerObject && this.world.strikes("a runner lacks its handler");
    for (const definition of lacksCode ? [] : code) registerHandler(definition);
    return { VERSION: { id: "", tag: "", timestamp: new Date(version).toISOString() } };
  }

  /** The patterns that a handler has had on any machine, from the time `since` until now. */
  patternsOf(handler: string, since: number): readonly string[] {
    const left = [...this.#leftAt].filter(([, at]) => at >= since).map(([release]) => release);
    const definitions = [...left, ...this.#running.values()].flatMap(({ code }) => code);
    return [...new Set(definitions.filter(({ name }) => name === handler).map(({ pattern }) => pattern))];
  }

  /** Replaces the handlers of one workload. Each node restarts with them within `spreadMs`. */
  deploy(workload: string, handlers: Code, spreadMs = 0): void {
    const { world } = this;
    const code = [...this.#parts.set(workload, handlers).values()].flat();
    const version = this.newest.version + 1;
    this.newest = { version, code };
    // A node without any handlers stores no versions.
    if (code.length === 0) this.versions.isPromised = false;
    world.say(() => `deploys ${version}: ${code.map((one) => `${one.name} ${one.pattern} ${one.hasState}`)}`);
    for (const edge of this.cluster.edges) edge.restart();
    for (const machine of this.#running.keys())
      if (spreadMs === 0) this.#update(machine);
      else world.after(world.randomFor("rollouts").float() * spreadMs, () => this.#update(machine));
    if (world.healed) this.updateRunners();
  }

  /** Waits until the last deployment has restarted all nodes. */
  async finishRollout(): Promise<void> {
    const isOutdated = (release: Release): boolean => release !== this.newest;
    while ([...this.#running.values()].some(isOutdated)) await this.world.sleep(1_000);
  }

  updateRunners(): void {
    for (const runner of this.cluster.runners.values()) runner.redeploy();
  }

  /** Shuts the cluster down, and points the Workers to a new one, which is not bootstrapped yet. */
  replaceCluster(): void {
    const { edges } = this.cluster;
    this.cluster.shutDown();
    this.#running.clear();
    this.#leftAt.clear();
    this.cluster = new Cluster(this.world, this);
    this.cluster.endFaults();
    this.cluster.edges.push(...edges);
    for (const edge of edges) edge.restart(this.cluster);
  }

  #releaseOf(place: Place): Release {
    // A runner that starts during a rollout may be ahead of its node.
    if (place instanceof RunnerObject && !this.world.healed)
      return this.world.randomFor("rollouts").pick([this.#releaseOf(place.node), this.newest]);
    if (!(place instanceof Machine)) return this.newest;
    const release = this.#running.get(place) ?? this.newest;
    this.#running.set(place, release);
    return release;
  }

  #update(machine: Machine): void {
    const release = this.#running.get(machine) ?? this.newest;
    if (release === this.newest) return;
    this.#leftAt.set(release, this.world.scheduler.now);
    this.#running.set(machine, this.newest);
    machine.redeploy();
  }
}

import { setTimeout } from "node:timers/promises";
import type { Random } from "../../../simulation/world/random.ts";
import type { Move } from "../history.ts";
import type { ConsumerPlan } from "../world/plan.ts";
import type { Scene } from "../world/scene.ts";
import { untilAnswered } from "./until-answered.ts";

const headers = { "Content-Type": "application/json", Accept: "application/json" };
const recordsMax = 10;

interface Consumer {
  readonly position: number;
  readonly version: number;
}

/**
 * One of several workers that share a consumer: it takes the lease, processes records, and moves the position
 * under the lease. Some take longer than their lease, and some forget to come back.
 */
export class LeaseWorker {
  readonly #scene: Scene;
  readonly #plan: ConsumerPlan;
  readonly #holder: string;
  readonly #random: Random;
  #log = "";

  constructor(scene: Scene, plan: ConsumerPlan, holder: string) {
    this.#scene = scene;
    this.#plan = plan;
    this.#holder = holder;
    this.#random = scene.randomOf(holder);
  }

  async run(): Promise<void> {
    const line = await this.#scene.lineOf(this.#holder);
    this.#log = new URL(`/v1/logs/${encodeURIComponent(this.#plan.log.name)}`, line.url).href;
    while (!this.#scene.over.aborted) {
      const lease = { holder: this.#holder, ttl_ms: this.#plan.leaseMs };
      const taken = await this.#put({ lease });
      if (taken !== null && this.#random.chance(this.#plan.diligence)) await this.#work(taken);
      else await setTimeout(this.#random.between(0, this.#plan.leaseMs));
    }
  }

  async #work({ position }: Consumer): Promise<void> {
    const url = new URL(`${this.#log}/records?from=${position}&limit=${recordsMax}`);
    const page = await untilAnswered(this.#scene, url, { headers });
    if (page === null) return;
    const { next } = JSON.parse(page.text) as { readonly next: number };
    // Up to twice the lease.
    await setTimeout(this.#random.between(0, 2) * this.#random.between(0, this.#plan.leaseMs));
    const move: Move = { consumer: this.#plan.name, from: position, to: next, version: null, isOpen: true };
    const at = this.#scene.moves.push(move) - 1;
    const moved = await this.#put({ position: next, holder: this.#holder }, (isOpen) => {
      this.#scene.moves[at] = { ...move, isOpen };
    });
    if (moved === null) return;
    this.#scene.coverage.count("consumer moved");
    this.#scene.moves[at] = { ...move, version: moved.version, isOpen: false };
  }

  /**
   * One attempt. Returns null if it was refused, or there was no answer; `onFailure` says whether it may have
   * happened.
   */
  async #put(change: object, onFailure?: (isOpen: boolean) => void): Promise<Consumer | null> {
    const signal = this.#scene.requestTimeout();
    const init = { method: "PUT", headers, signal, body: JSON.stringify(change) };
    try {
      const response = await fetch(`${this.#log}/consumers/${this.#plan.name}`, init);
      const text = await response.text();
      this.#scene.say(() => `${this.#holder}: ${JSON.stringify(change)}: ${response.status} ${text}`);
      if (response.ok) return JSON.parse(text) as Consumer;
      onFailure?.(response.status >= 500);
    } catch (error) {
      this.#scene.say(() => `${this.#holder}: ${String((error as Error).cause ?? error)}`);
    }
    return null;
  }
}

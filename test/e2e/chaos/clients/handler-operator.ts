import { setTimeout } from "node:timers/promises";
import { Timberline } from "../../../../src/client/timberline.ts";
import type { FinalLogs } from "../history.ts";
import { judgeOutputs } from "../oracle/judge-outputs.ts";
import { chain, type Output, targetsOf } from "../worker/chain.ts";
import { readLog } from "../world/logs.ts";
import { type Scene, WAIT_TIMEOUT_MS } from "../world/scene.ts";
import { until } from "../world/until.ts";
import { untilIdle } from "./until-idle.ts";

const names = Object.keys(chain);
/** The longest pause between two operations. It lets a shard fall asleep now and then. */
const thinkMsMax = 1_500;
/** A replay repeats a whole log, so many of them would keep a handler from new records. */
const replaysMax = 2;
const findingsMax = 5;

/** Pauses and replays the handlers of `worker/handlers.ts`, retries their letters, and judges them. */
export class HandlerOperator {
  readonly #scene: Scene;
  readonly #replayed = new Set<string>();
  /** The handlers that may be paused, if only in some shards. */
  readonly #paused = new Set<string>();

  constructor(scene: Scene) {
    this.#scene = scene;
  }

  /** The cluster's address changes with each restart. */
  get #client(): Timberline {
    return new Timberline({ url: this.#scene.cluster.url });
  }

  /** The handlers work only on the logs of drawn plans, which have their seed in their names. */
  get #hasWork(): boolean {
    return this.#scene.plan.logs.some(({ name }) => targetsOf("first", name).length > 0);
  }

  #targetsOf(handler: string): readonly string[] {
    return targetsOf(handler, `seed${this.#scene.plan.seed}`);
  }

  #inputsOf(handler: string): readonly string[] {
    return handler === "first" ? this.#scene.plan.logs.map(({ name }) => name) : this.#targetsOf("first");
  }

  /** Runs until the faults are over. Any request may fail, and still take effect in some shards. */
  async run(): Promise<void> {
    if (!this.#hasWork) return;
    const scene = this.#scene;
    const random = scene.randomOf("the operator of handlers");
    const think = () => setTimeout(random.between(0, thinkMsMax));
    let replays = 0;
    for (await think(); !scene.isHealed && !scene.over.aborted; await think()) {
      if (scene.isQuietPeriod || !scene.cluster.isRunning) continue;
      const handler = this.#client.handler(random.pick(names));
      const log = random.pick(this.#inputsOf(handler.name));
      const signal = scene.requestTimeout(5_000);
      if (random.chance(0.25)) {
        this.#paused.add(handler.name);
        await this.#note(`${handler.name} paused`, handler.pause({ signal }));
        await think();
        const resumed = handler.resume({ signal }).then(() => this.#paused.delete(handler.name));
        await this.#note(`${handler.name} resumed`, resumed);
      } else if (replays < replaysMax && random.chance(0.3)) {
        replays += 1;
        this.#replayed.add(log);
        await this.#note(`${handler.name} replayed`, handler.replay({ log, signal }));
      } else await this.#note(`${handler.name} retries its letters`, handler.retryDeadLetters({ signal }));
    }
  }

  async #note(what: string, request: Promise<unknown>): Promise<void> {
    try {
      const answer = await request;
      this.#scene.coverage.count(`handler ${what}`);
      this.#scene.say(() => `handler ${what}: ${JSON.stringify(answer) ?? "done"}`);
    } catch (error) {
      this.#scene.say(() => `handler ${what}: ${String(error)}`);
    }
  }

  /** Checks each handler as the faults have left it, and again once its letters are worked off. */
  async check(logs: FinalLogs): Promise<void> {
    if (!this.#hasWork) return;
    let inputs = new Map(Array.from(logs, ([log, texts]) => [log, texts.length]));
    for (const name of names) {
      // A needless resume would hide a retry that the cluster has forgotten.
      if (this.#paused.has(name)) await this.#client.handler(name).resume();
      await untilIdle(this.#client.handler(name));
      await this.#judge(name, inputs);
      const hasNoLetters = async (): Promise<boolean> => {
        const { count } = await this.#client.handler(name).retryDeadLetters();
        await untilIdle(this.#client.handler(name));
        return count === 0;
      };
      if (!(await until(hasNoLetters, WAIT_TIMEOUT_MS))) throw new Error(`the letters of ${name} stay open`);
      inputs = await this.#judge(name, inputs);
    }
    // This makes room for later seeds.
    for (const name of names) for (const log of this.#targetsOf(name)) await this.#client.log(log).delete();
  }

  /** Returns the number of outputs in each target. */
  async #judge(name: string, inputs: ReadonlyMap<string, number>): Promise<Map<string, number>> {
    const { cluster, faults, coverage } = this.#scene;
    const outputs = new Map<string, readonly Output[]>();
    for (const log of this.#targetsOf(name)) {
      const texts = await readLog(new URL(`/v1/logs/${encodeURIComponent(log)}`, cluster.url));
      outputs.set(
        log,
        texts.map((text) => JSON.parse(text)),
      );
    }
    const openLetters = [];
    for await (const letter of this.#client.handler(name).deadLetters()) openLetters.push(letter);
    const findings = judgeOutputs({ inputs, outputs, openLetters, replayed: this.#replayed });
    faults.push(...findings.slice(0, findingsMax).map((finding) => `handler ${name}: ${finding}`));
    coverage.count(`handler ${name} judged ${openLetters.length > 0 ? "with" : "without"} open letters`);
    return new Map(Array.from(outputs, ([log, { length }]) => [log, length]));
  }
}

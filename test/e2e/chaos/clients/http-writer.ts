import { setTimeout } from "node:timers/promises";
import type { Random } from "../../../simulation/world/random.ts";
import { type Append, type Attempt, isStored } from "../history.ts";
import type { WriterPlan } from "../world/plan.ts";
import type { Scene } from "../world/scene.ts";
import { type Api, nativeApi, streamsApi } from "./apis.ts";
import { BEYOND, drawBatches } from "./batches.ts";
import { attemptOf } from "./refusals.ts";

const retryMs = 50;

/**
 * Appends batch after batch over HTTP, by the native API or that of Durable Streams. A producer repeats a
 * request until it has an answer.
 */
export class HttpWriter {
  readonly #scene: Scene;
  readonly #plan: WriterPlan;
  readonly #random: Random;
  readonly #api: Api;

  constructor(scene: Scene, plan: WriterPlan) {
    this.#scene = scene;
    this.#plan = plan;
    this.#random = scene.randomOf(plan.name);
    this.#api = plan.form === "stream" ? streamsApi : nativeApi;
  }

  /**
   * With `isDone`, it only makes load until that is true: it waits for no fault, and its batches bring no
   * fault nearer.
   */
  async run(isDone?: () => boolean): Promise<void> {
    const line = await this.#scene.lineOf(this.#plan.name);
    let seq = 0;
    for (const append of drawBatches(this.#scene, this.#plan, this.#random)) {
      if (this.#scene.over.aborted || isDone?.()) return;
      const thinkMs = this.#random.between(0, this.#plan.thinkMsMax);
      await (isDone ? setTimeout(thinkMs) : this.#scene.pause(thinkMs));
      const doom = append.isDoomed ? this.#api.doom(this.#plan.name, BEYOND) : { query: "", headers: {} };
      const producer = append.isNumbered ? producerHeaders(this.#plan.name, seq++) : {};
      const request = {
        url: new URL(`${this.#api.path(append.log)}${doom.query}`, line.url),
        headers: { ...producer, ...doom.headers },
      };
      await this.#append(append, request);
      if (!isDone) this.#scene.settled += 1;
    }
  }

  async #append(append: Append, request: Request): Promise<void> {
    for (;;) {
      this.#scene.sent(append);
      const attempt = await this.#attempt(append, request);
      this.#scene.answered(append, attempt);
      if (isStored(attempt) || !append.isNumbered || this.#scene.over.aborted) return;
      await setTimeout(retryMs);
    }
  }

  async #attempt({ records }: Append, { url, headers }: Request): Promise<Attempt> {
    const { body, type } = this.#api.body(records, this.#plan.log.kind);
    const signal = this.#scene.requestTimeout();
    try {
      const init = { method: "POST", headers: { "Content-Type": type, ...headers }, body, signal };
      const response = await fetch(url, init);
      const text = await response.text();
      if (response.ok)
        return { kind: "acknowledged", start: this.#api.start(response, text, records.length) };
      const attempt = attemptOf(JSON.parse(text));
      this.#scene.say(() => `${this.#plan.name}: ${response.status} ${text.slice(0, 120)}`);
      return attempt;
    } catch (error) {
      this.#scene.say(() => `${this.#plan.name}: ${String((error as Error).cause ?? error)}`);
      return { kind: "unknown", why: "no answer" };
    }
  }
}

interface Request {
  readonly url: URL;
  readonly headers: Readonly<Record<string, string>>;
}

function producerHeaders(id: string, seq: number): Readonly<Record<string, string>> {
  return { "Producer-Id": id, "Producer-Epoch": "0", "Producer-Seq": String(seq) };
}

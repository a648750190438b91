/** One object for `npm run bench -- --storage`. Each POST calls a method of its trial. */
import { DurableObject } from "cloudflare:workers";
import { uniformFloat64 } from "pure-rand/distribution/uniformFloat64";
import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus";
import { EngineTrial } from "../storage/engine-trial.ts";
import type { Variant } from "../storage/shop.ts";
import { StoreEngine } from "../storage/store-engine.ts";
import { StoreTrial } from "../storage/store-trial.ts";
import { TableEngine } from "../storage/table-engine.ts";

const engines = { store: StoreEngine, table: TableEngine };

interface Call {
  readonly setup: Variant | keyof typeof engines;
  readonly method: string;
  readonly parameters: readonly unknown[];
}

export class Trials extends DurableObject {
  #trial: StoreTrial | EngineTrial | null = null;

  override async fetch(request: Request): Promise<Response> {
    if (request.method === "GET") return endlessResponse();
    const { setup, method, parameters } = await request.json<Call>();
    this.#trial ??= this.#begin(setup);
    return Response.json(
      (await Reflect.apply(Reflect.get(this.#trial, method), this.#trial, parameters)) ?? null,
    );
  }

  #begin(setup: Call["setup"]): StoreTrial | EngineTrial {
    const { storage } = this.ctx;
    const generator = xoroshiro128plus(1);
    const random = (): number => uniformFloat64(generator);
    if (typeof setup === "object") return new StoreTrial(storage, setup, random);
    return new EngineTrial(storage, new engines[setup](storage), random);
  }
}

/** An open response keeps the object in memory between two calls. */
function endlessResponse(): Response {
  const pull = (controller: ReadableStreamDefaultController): Promise<void> => {
    controller.enqueue(new Uint8Array(1));
    return scheduler.wait(5_000);
  };
  return new Response(new ReadableStream({ pull }));
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  fetch: (request: Request, env: { readonly TRIALS: DurableObjectNamespace }): Promise<Response> =>
    env.TRIALS.getByName("node").fetch(request),
};

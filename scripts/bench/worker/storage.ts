/** One object for `npm run bench -- --storage`. Each POST calls a method of its trial. */
import { DurableObject } from "cloudflare:workers";
import { goals } from "../../../test/e2e/workerd/bills/goals.ts";
import type { BillName } from "../storage/figure.ts";
import { StoreTrial } from "../storage/store-trial.ts";

type Call =
  | { readonly method: "bill"; readonly parameters: readonly [BillName, boolean] }
  | { readonly method: keyof StoreTrial; readonly parameters: readonly unknown[] };

export class Trials extends DurableObject {
  #trial: StoreTrial | null = null;

  override async fetch(request: Request): Promise<Response> {
    if (request.method === "GET") return endlessResponse();
    return Response.json((await this.#run(await request.json<Call>())) ?? null);
  }

  #run({ method, parameters }: Call): unknown {
    const { storage } = this.ctx;
    if (method === "bill") {
      const [name, isQuick] = parameters;
      return goals[name]({ newDisk: () => storage.deleteAll().then(() => storage), isQuick });
    }
    this.#trial ??= new StoreTrial(storage);
    return Reflect.apply(this.#trial[method], this.#trial, parameters);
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

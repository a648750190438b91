import { DurableObject, env } from "cloudflare:workers";
import type { TimberlineError } from "../../../../src/client/errors.ts";
import { client, handle, TimberlineNode } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";
export class OwnNode extends TimberlineNode {}
export class Counter extends DurableObject {}

if (Reflect.get(env, "SETUP") !== "no-handlers") handle("bill", { logs: "orders" }, () => {});

const orders = client.log("orders");
const calls = [
  () => orders.append({ json: 1 }),
  () => orders.producer().append({ json: 2 }),
  () => orders.tail({ from: "earliest" })[Symbol.asyncIterator]().next(),
  () => client.cluster().status(),
  () => client.handlersIdle(),
];

export default {
  async fetch({ url }: Request): Promise<Response> {
    if (url.endsWith("/lazy"))
      return new Response(await import("./lazy-handler.ts").then(() => "ok", String));
    const results: unknown[] = [];
    for (const call of calls)
      results.push(
        await call().then(
          () => "ok",
          (error: TimberlineError) => error.problem,
        ),
      );
    console.log("done");
    return Response.json(results);
  },
};

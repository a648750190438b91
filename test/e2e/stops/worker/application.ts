import { client, handle, timberline } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

const billing = handle("billing", { logs: "town", state: { count: 0 } }, (_, { state }) => ++state.count);
const api = timberline<object>({ basePath: "/" });

const ownRoutes: Readonly<Record<string, () => Promise<unknown>>> = {
  "/own/append": () => client.log("own").append({ json: 1 }),
  "/own/page": () => client.log("own").page(),
  "/own/producer": () => client.log("own").producer().append({ json: 1 }),
  "/own/call": () => billing.call("town", { json: 1 }),
};

export async function serve(request: Request, env: object, ctx: ExecutionContext): Promise<Response> {
  const own = ownRoutes[new URL(request.url).pathname];
  return own ? Response.json(await own()) : api.fetch(request, env, ctx);
}

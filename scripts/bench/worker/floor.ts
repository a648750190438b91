import { DurableObject } from "cloudflare:workers";

interface Env {
  readonly TIMBERLINE_NODES: DurableObjectNamespace<Floor>;
}

/** The cost that every object has: it answers, and does nothing else. */
export class Floor extends DurableObject {
  override fetch(): Response {
    return new Response(null, { status: 204 });
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  fetch: (request: Request, env: Env): Promise<Response> =>
    env.TIMBERLINE_NODES.getByName("floor").fetch(request),
};

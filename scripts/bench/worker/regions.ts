import type { NodeEnv } from "../../../src/node/object/durable-object.ts";
import { ownRegions } from "../../../src/routing/cluster.ts";
import { isRegion, places } from "../../../src/routing/regions.ts";
import { TimberlineNode as Node } from "../../../src/sessions/timberline-node.ts";
import worker from "../../../src/worker.ts";
import { roundTripMs } from "../regions/round-trips.ts";

export { TimberlineDeliverer } from "../../../src/worker.ts";

/** The time from the sender to the receiver of a request, ms. */
const wayHeader = "bench-way-ms";
/** Where the client is. */
const clientHeader = "bench-client";

const sleep = (ms: number): Promise<void> => new Promise((resolve) => setTimeout(resolve, ms));

/**
 * Nodes that are as far away as their regions are from `region`. The receiver waits for the way there, and the sender for
 * the way back: in between, the output gate of each holds what must not leave yet, as between real regions.
 */
function seenFrom(region: string, nodes: DurableObjectNamespace): DurableObjectNamespace {
  const get: DurableObjectNamespace["get"] = (id, options) => {
    const stub = nodes.get(id, options);
    const wayMs = roundTripMs(region, options?.locationHint ?? region) / 2;
    const fetch = async (url: string, init: RequestInit = {}): Promise<Response> => {
      const headers = new Headers(init.headers);
      headers.set(wayHeader, String(wayMs));
      const response = await stub.fetch(url, { ...init, headers });
      await sleep(wayMs);
      return response;
    };
    return { fetch } as unknown as DurableObjectStub;
  };
  return { get, idFromName: (name: string) => nodes.idFromName(name) } as DurableObjectNamespace;
}

/** A node in its region. */
export class TimberlineNode extends Node {
  constructor(state: DurableObjectState, env: NodeEnv) {
    const region = ownRegions(env)[Number(state.id.name?.split("/").at(-1)) - 1] ?? "";
    super(state, { ...env, NODES: seenFrom(region, env.NODES) });
  }

  override async fetch(request: Request): Promise<Response> {
    await sleep(Number(request.headers.get(wayHeader)));
    return super.fetch(request);
  }
}

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  /** The Worker runs where the client is. */
  fetch(request: Request, env: NodeEnv) {
    const region = request.headers.get(clientHeader);
    if (region === null || !isRegion(region)) return worker.fetch(request, env);
    const { latitude, longitude } = places[region];
    const cf = { latitude: String(latitude), longitude: String(longitude) };
    const placed = new Request(request, { cf } as RequestInit);
    return worker.fetch(placed, { ...env, NODES: seenFrom(region, env.NODES) });
  },
};

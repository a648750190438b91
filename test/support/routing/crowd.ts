import { createWholeApp } from "../../../src/entry/timberline.ts";
import { formatOffset, parseOffset } from "../../../src/protocol/http/stream-offset.ts";
import type { Env } from "../../../src/protocol/platform/env.ts";
import { createApi } from "../../../src/routing/context.ts";
import type { World } from "../../../src/routing/world.ts";
import { SimulatedCache } from "../../../src/tools/strict/cache.ts";
import { type PageCache, serveCacheMiss } from "../../../src/worker/reading/page-cache.ts";
import { newNodes } from "../worker/api/harness.ts";

/** The context of a Worker that exports the cache's entrypoint. The entrypoint has an isolate of its own. */
export function withCache(world: World, env: Partial<Env>, cache = new SimulatedCache(world.now)) {
  const api = createApi(world);
  const TimberlineCache: PageCache = {
    fetch: (request) =>
      cache.fetch(request, () => serveCacheMiss(request, env as Env, api, async () => null)),
    purge: async (tag) => void (await cache.purge({ tags: [tag] })),
  };
  return { exports: { TimberlineCache }, waitUntil: () => {} } as unknown as ExecutionContext;
}

/** A long poll of each API from a record on, and where its answer says to continue. */
const polls = {
  native: {
    path: (seq: number) => `logs/a/records?from=${seq}&wait=30000`,
    nextOf: ({ headers }: Response) => Number(headers.get("Timberline-Next")),
    cached: "&consistency=cached",
  },
  streams: {
    path: (seq: number) => `stream/a?offset=${formatOffset(seq)}&live=long-poll`,
    nextOf: ({ headers }: Response) => parseOffset(headers.get("Stream-Next-Offset") ?? "")?.seq,
    cached: "&cursor=1",
  },
};

export interface Crowd {
  readonly readers: number;
  readonly records: number;
  readonly protocol: keyof typeof polls;
  readonly isCached: boolean;
}

/**
 * Simulated live readers poll one log through the real Worker. A record comes each half second, when all of
 * them wait. Returns how many reads reached a node. Throws unless each live reader gets each record, alone
 * and in order.
 */
export async function readsOfCrowd({ readers, records, protocol, isCached }: Crowd): Promise<number> {
  // A node would refuse most of a large crowd, and their retries would count too.
  const nodes = newNodes({ requestsMax: 2 * readers, readersMax: readers });
  const { world } = nodes;
  const env = { TIMBERLINE_LOCAL: "on" };
  const [app, execution] = [createWholeApp(createApi(world)), withCache(world, env)];
  const send = async (path: string, init?: RequestInit) =>
    app.fetch(new Request(`http://localhost/v1/${path}`, init), env, execution);
  const { path, nextOf, cached } = polls[protocol];
  const poll = async (seq: number): Promise<void> => {
    const answer = await send(path(seq) + (isCached ? cached : ""));
    const text = await answer.text();
    if (nextOf(answer) !== seq + 1 || !text.includes(`record ${seq}`)) throw new Error(`at ${seq}: ${text}`);
  };
  const headers = { "Content-Type": "text/plain" };
  await send("stream/a", { method: "PUT", headers });
  // The first read loads its route.
  await send(protocol === "native" ? "logs/a/records" : "stream/a");
  nodes.asked.length = 0;
  let reads = 0;
  for (let seq = 0; seq < records; seq += 1) {
    const polled = Promise.all(Array.from({ length: readers }, () => poll(seq)));
    await world.sleep(500);
    await send("stream/a", { method: "POST", headers, body: `record ${seq}` });
    await polled;
    reads += nodes.asked.splice(0).filter(({ request }) => request.kind === "query").length;
  }
  return reads;
}

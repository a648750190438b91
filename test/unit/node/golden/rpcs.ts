/** What surrounds the messages: paths, headers, the answers to control RPCs, and the cache's requests. */

import "../../../simulation/platform/cloudflare-workers.ts";
import { deepStrictEqual } from "node:assert/strict";
import { unpack } from "../../../../src/base/packed.ts";
import { toSeq } from "../../../../src/log/types.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { PING_TEXT, PONG_TEXT, readerFormats } from "../../../../src/protocol/sessions/messages.ts";
import { decodeOpening, encodeOpening } from "../../../../src/protocol/sessions/protocol.ts";
import { CLASS_PATH } from "../../../../src/protocol/transport/classes.ts";
import type { PageResult } from "../../../../src/protocol/transport/requests.ts";
import {
  askBootstrapRecord,
  askJurisdiction,
  encodeBodyAsHeaders,
  nodePaths,
  nodeStatus,
  openSocket,
  prepareNode,
  startNode,
} from "../../../../src/protocol/transport/rpcs.ts";
import { bootstrapIdentity } from "../../../../src/raft/configuration.ts";
import { createApi } from "../../../../src/routing/context.ts";
import { type CacheKey, cacheRequestOf, serveCacheMiss } from "../../../../src/worker/reading/page-cache.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";
import { Harness, oneRegion } from "../../../support/worker/api/harness.ts";
import type { Complete } from "./complete.ts";
import { jsonLine, withoutNumbers } from "./files.ts";
import { opening } from "./hibernation.ts";

const { TimberlineNode } = await import("../../../../src/entry/timberline-node.ts");

const address = { shard: "main", id: 1, region: "weur" };

export async function rpcLines(): Promise<readonly string[]> {
  // Node.js 24 lacks `toBase64`.
  const body = Object.assign(Uint8Array.of(1), { toBase64: () => "AQ==" });
  return [
    jsonLine("paths", [...Object.values(nodePaths), CLASS_PATH]),
    jsonLine("short-body", encodeBodyAsHeaders(body)),
    ...(await controlRpcs()),
    ...(await sockets()),
    ...(await cacheMiss()),
  ];
}

function namespaceWith(fetch: (url: string, init: RequestInit) => Promise<Response>): DurableObjectNamespace {
  return { idFromName: () => "id", get: () => ({ fetch }) } as unknown as DurableObjectNamespace;
}

/** The real callers ask the real object. Each RPC finds a new instance, which has to read what is stored. */
async function controlRpcs(): Promise<readonly string[]> {
  const lines: string[] = [];
  const storage = Object.assign(new NodeDatabase(), { getAlarm: async () => null });
  Object.assign(storage.kv, { put: storage.kv.set });
  const state = {
    id: "id",
    storage,
    getWebSockets: () => [],
    blockConcurrencyWhile: (run: () => unknown) => run(),
  } as unknown as DurableObjectState;
  const nodes = namespaceWith(async (url, init): Promise<Response> => {
    const object = new TimberlineNode(state, { ...oneRegion, TIMBERLINE_NODES: nodes });
    const response = await object.fetch(new Request(url, init));
    lines.push(`${init.method} ${url} ${response.status} ${await response.clone().text()}`);
    return response;
  });
  const record = { shards: 2, lastId: 3 };
  deepStrictEqual(await nodeStatus(nodes, address), null);
  deepStrictEqual(await startNode(nodes, address), false);
  for (const pin of ["eu", null]) deepStrictEqual(await askJurisdiction(nodes, address, pin), "eu");
  for (const update of [record, null])
    deepStrictEqual(await askBootstrapRecord(nodes, address, update), record);
  deepStrictEqual(await askJurisdiction(nodes, address, null), "");
  deepStrictEqual(await prepareNode(nodes, address, bootstrapIdentity("main", 1, ["weur"])), false);
  return [...lines, jsonLine("stored", Object.fromEntries(storage.kv))];
}

async function sockets(): Promise<readonly string[]> {
  const nodes = namespaceWith(async (url) => new Response(decodeURIComponent(url)));
  const echo = await openSocket(nodes, address, encodeOpening(opening), 60_000);
  deepStrictEqual(decodeOpening(encodeOpening(opening)), opening);
  const changed = readerFormats.watch.records(0, {} as PageResult).message;
  const moved = readerFormats.watch.end(0, { kind: "moved" }, { next: toSeq(0) });
  return [`socket ${await echo.text()}`, `watch ${changed} ${moved} ${PING_TEXT} ${PONG_TEXT}`];
}

/** The body is a page, whose names are in `map-names.ts`. */
async function cacheMiss(): Promise<readonly string[]> {
  const api = new Harness(oneRegion);
  await api.send("PUT", "/v1/logs/t%2Fa");
  await api.appendRecords("t/a", { data: "a" }, { data: "b" }, { data: "c" });
  const key: Complete<CacheKey> = {
    cluster: "main",
    log: "t/a",
    tenant: "t/",
    from: { at: "earliest" },
    until: 2,
    limit: 3,
    max_bytes: 1_000,
    allowMissing: true,
    isRenewed: true,
    endsAt: 4,
    incarnation: "i",
    afterTrim: 5,
  };
  const request = cacheRequestOf(key, "ann");
  const response = await serveCacheMiss(
    request,
    oneRegion as Env,
    createApi(api.nodes.world),
    async () => null,
  );
  const [page] = unpack(await response.bytes()) as [PageResult];
  deepStrictEqual(page.next, key.until);
  return [
    jsonLine(`cache-key ${decodeURIComponent(request.url)}`, [...request.headers]),
    ...Array.from(response.headers, ([name, value]) => `cache-entry ${name}: ${withoutNumbers(value)}`),
  ];
}

import assert from "node:assert/strict";
import { getHeapStatistics, setFlagsFromString } from "node:v8";
import { runInNewContext } from "node:vm";
import { parentPort, workerData } from "node:worker_threads";
import { framed } from "../../../../scripts/bench/framed.ts";
import { pack } from "../../../../src/base/packed.ts";
import { createWholeApp } from "../../../../src/entry/timberline.ts";
import { STREAM_BATCH_BYTES_MAX } from "../../../../src/log/limits.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { nodeOptionsFrom } from "../../../../src/protocol/platform/node-options.ts";
import { parseMessage } from "../../../../src/protocol/sessions/input.ts";
import { createApi } from "../../../../src/routing/context.ts";
import { RESTORE_BODY_BYTES_MAX } from "../../../../src/worker/api/backup/restore.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { searchSize } from "../../../support/suite/nightly.ts";

/**
 * Does what a client may do, within the memory of this thread. It announces each step, and null at the end.
 */

export interface MemoryTask {
  readonly isolateMb: number;
  /** What each call to a node fills the memory with, to show that this is noticed. */
  readonly waste: "values" | "bytes" | null;
}

const { isolateMb, waste }: MemoryTask = workerData;
const mebibyte = 1_048_576;

setFlagsFromString("--expose-gc");
const collectGarbage: () => void = runInNewContext("gc");

/**
 * Node limits only the heap of a thread. An isolate's limit includes its buffers, so they are counted here.
 */
function fitsIsolate(): boolean {
  const fits = (): boolean => {
    const { used_heap_size: heap, external_memory: buffers } = getHeapStatistics();
    return heap + buffers <= isolateMb * mebibyte;
  };
  // A collection frees buffers in the background, and the next one waits for that.
  for (let collections = 0; collections < 2 && !fits(); collections += 1) collectGarbage();
  return fits();
}

let hasFitted = true;
const wasted: unknown[] = [];

const env = { TIMBERLINE_LOCAL: "on", TIMBERLINE_REGIONS: "wnam" } as Env;
const nodes = new ScriptedNodes(new ScriptedCluster({ regions: ["wnam"], options: nodeOptionsFrom({}) }));
const app = createWholeApp(createApi(nodes.world));

// The memory is checked whenever a request waits for the node. The node's own memory counts too, but not its
// rows, which are in SQLite.
const ask = nodes.ask.bind(nodes);
nodes.ask = async (address, request, options) => {
  for (let at = 0; waste !== null && at < isolateMb; at += 1)
    wasted.push(waste === "bytes" ? new Uint8Array(mebibyte) : new Array(mebibyte / 8).fill(0.5));
  const reply = await ask(address, request, options);
  // An alarm that is due only fires if some time passes.
  nodes.cluster.pass(1);
  nodes.cluster.machine(1).dropCaches();
  hasFitted &&= fitsIsolate();
  nodes.asked.length = 0;
  return reply;
};

async function send(method: string, path: string, type: string, body: BodyInit): Promise<number> {
  const request = new Request(`http://localhost${path}`, { method, headers: { "Content-Type": type }, body });
  const response = await app.fetch(request, env);
  await response.body?.cancel();
  return response.status;
}

/** Takes the first piece of an answer: a page is one piece, and so are the first events of a stream. */
async function read(path: string, accept: string): Promise<number> {
  const response = await app.request(path, { headers: { Accept: accept } }, env);
  const reader = response.body?.getReader();
  await reader?.read();
  await reader?.cancel();
  return response.status;
}

/** Reads an answer to its end, and keeps none of it. Returns its length, bytes. */
async function drain(path: string): Promise<number> {
  const response = await app.request(path, {}, env);
  assert.equal(response.status, 200);
  let bytes = 0;
  for await (const { length } of response.body ?? []) bytes += length;
  return bytes;
}

/** `count` things with commas between them. */
const list = (count: number, thing: (at: number) => string): string =>
  Array.from({ length: count }, (_, at) => thing(at)).join(",");

/** Texts of JSON whose values take far more memory than they. */
type Shapes = Readonly<Record<string, (bytes: number) => string>>;

/** The deepest value, and the one with the most names. */
const extremeShapes: Shapes = {
  "nested arrays": (bytes) => "[".repeat(bytes / 2) + "]".repeat(bytes / 2),
  "an object of many names": (bytes) => `{${list(bytes / 11, (at) => `"${at.toString(36)}":0`)}}`,
};
const otherShapes: Shapes = {
  "nested objects": (bytes) => `${'{"a":'.repeat(bytes / 6)}0${"}".repeat(bytes / 6)}`,
  "empty arrays": (bytes) => `[${list(bytes / 3, () => "[]")}]`,
  "objects of many shapes": (bytes) => `[${list(bytes / 12, (at) => `{"${at.toString(36)}":0}`)}]`,
};
const shapes = searchSize({ usual: extremeShapes, nightly: { ...extremeShapes, ...otherShapes } });

/** The same in MessagePack: each piece is repeated, and is the beginning of a value or a whole one. */
const packedShapes: Readonly<Record<string, readonly number[]>> = {
  "nested arrays": [0x91],
  "nested maps": [0x81, 0xa0],
  "arrays that claim to be long": [0xdc, 0xff, 0xff],
  "empty arrays": [0x90],
  "empty maps": [0x80],
  "empty byte strings": [0xc4, 0],
};

/** The largest body of a restore: an array of the format, and of as many values as there are pieces. */
function packed(piece: readonly number[]): Uint8Array<ArrayBuffer> {
  const headBytes = 6;
  const count = Math.floor((RESTORE_BODY_BYTES_MAX - headBytes) / piece.length);
  const body = Buffer.alloc(headBytes + count * piece.length).fill(Buffer.from(piece), headBytes);
  body.set(pack([]).subarray(1), headBytes - 1);
  body.writeUInt8(0xdd);
  body.writeUInt32BE(count + 1, 1);
  return body;
}

const json = "application/json";
const frames = "application/vnd.timberline.records";
const steps = "application/vnd.timberline.restore";
const records = "/v1/logs/a/records";

function* acts(): Generator<readonly [string, () => unknown]> {
  yield ["a log", () => send("PUT", "/v1/logs/a", json, "{}")];
  for (const [name, shape] of Object.entries(shapes)) {
    yield [`${name} as a body`, () => send("POST", records, json, shape(8 * mebibyte - 100))];
    yield [
      `${name} as records`,
      () => send("POST", records, json, `{"records":${shape(8 * mebibyte - 100)}}`),
    ];
    yield [
      `${name} as headers`,
      () => send("POST", records, json, `{"records":[{"json":1,"headers":${shape(8 * mebibyte - 100)}}]}`),
    ];
    yield [
      `${name} as a line`,
      () => send("POST", records, "application/x-ndjson", `{"json":${shape(8 * mebibyte - 100)}}`),
    ];
    yield [`${name} in a stream`, () => send("POST", "/v1/stream/a", json, shape(8 * mebibyte - 100))];
    yield [`${name} ingested`, () => send("POST", "/v1/logs/b/ingest", json, shape(8 * mebibyte - 100))];
    yield [`${name} as a message`, () => parseMessage(shape(2 * mebibyte - 100))];
    yield [
      `${name} in a live reader`,
      () => parseMessage(`{"kind":"follow","reader":1,"log":${shape(2 * mebibyte - 100)}}`),
    ];
  }
  const escaped = `{"records":[{"data":"${"\\u0001".repeat(mebibyte - 1_000)}"}]}`;
  yield ["a batch of control characters", () => send("POST", records, json, escaped)];
  yield ["the same as it is read", () => read(`${records}?max_bytes=4194304`, json)];
  yield ["the same as lines", () => read(`${records}?max_bytes=4194304`, "application/x-ndjson")];
  const base64 = `{"records":[{"base64":"${"/+AA".repeat(mebibyte / 4 - 100)}"}]}`;
  for (const at of [1, 2, 3, 4]) yield [`batch ${at} of bytes`, () => send("POST", records, json, base64)];
  yield ["the same as they are read", () => read(`${records}?max_bytes=4194304`, json)];
  const many = `{"records":[${list(1_000, () => `{"base64":"${"/+AA".repeat(2_000)}"}`)}]}`;
  yield ["a batch of too many bytes", () => send("POST", records, json, many)];
  for (const [type, line] of [
    ["text/plain", "\n"],
    ["application/octet-stream", "\u0001"],
  ] as const) {
    const stream = `/v1/stream/${type.replace("/", "-")}`;
    yield [`a stream of ${type}`, () => send("PUT", stream, type, line.repeat(STREAM_BATCH_BYTES_MAX))];
    yield [`the events of ${type}`, () => read(`${stream}?offset=-1&live=sse`, "text/event-stream")];
  }
  yield ["frames of empty records", () => send("POST", records, frames, new Uint8Array(8 * mebibyte - 100))];
  for (const [name, piece] of Object.entries(packedShapes))
    yield [`${name} in a restore`, () => send("POST", "/v1/cluster/restore", steps, packed(piece))];
  yield* actsOnLargeLog();
}

/** Whatever holds all of this log at once has no room. */
function* actsOnLargeLog(): Generator<readonly [string, () => unknown]> {
  const path = "/v1/logs/large";
  const batch = new Uint8Array(framed([new Uint8Array(mebibyte - 1_000).fill(1)]));
  yield ["a large log", () => send("PUT", path, json, "{}")];
  for (let at = 0; at <= isolateMb; at += 1)
    yield [
      `framed batch ${at}`,
      async () => assert.equal(await send("POST", `${path}/records`, frames, batch), 200),
    ];
  yield ["an export of the large log", () => drain(`${path}/export`)];
  yield [
    "a backup of the large log",
    async () => assert.ok((await drain("/v1/cluster/backup")) > isolateMb * mebibyte),
  ];
}

for (const [name, act] of acts()) {
  parentPort?.postMessage(name);
  await act();
  assert.ok(hasFitted, "out of memory, if the buffers are counted");
}
parentPort?.postMessage(null);

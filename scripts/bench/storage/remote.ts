/** Starts a trial in a workerd process of its own, and calls it from outside. */

import { fileURLToPath } from "node:url";
import { request } from "undici";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { type Runtime, startRuntime } from "../../../src/tools/local/runtime.ts";
import { withDirectory } from "../directory.ts";
import { connectInspector, exposeGc, heapBytes, inspectorTarget } from "../inspector.ts";
import { storageDirectory } from "../machine.ts";
import type { BillName, Figure } from "./figure.ts";
import type { StoreTrial } from "./store-trial.ts";

type Method<T> = Extract<T, (...parameters: never[]) => unknown>;

type Trial = StoreTrial & { bill(name: BillName, isQuick: boolean): readonly Figure[] };

export interface Remote {
  readonly runtime: Runtime;
  call<Name extends keyof Trial>(
    method: Name,
    ...parameters: Parameters<Method<Trial[Name]>>
  ): Promise<Awaited<ReturnType<Method<Trial[Name]>>>>;
}

export async function withTrial<T>(use: (trial: Remote) => Promise<T>): Promise<T> {
  exposeGc();
  const script = await bundleWorker(fileURLToPath(new URL("../worker/storage.ts", import.meta.url)));
  const worker = { name: "bench", script, objects: { TRIALS: "Trials" }, vars: {} };
  return withDirectory(storageDirectory(true), async (data) => {
    const runtime = await startRuntime({ ...worker, data, port: 0, strict: false, inspect: true });
    try {
      const { body } = await request(runtime.url, { bodyTimeout: 0 });
      // This response holds the object, and only ends with the process.
      body.on("error", () => {}).resume();
      return await use({
        runtime,
        call: (method, ...parameters) => post(runtime.url, { method, parameters }),
      });
    } finally {
      await runtime.stop();
    }
  });
}

async function post<T>(url: string, call: object): Promise<T> {
  const { statusCode, body } = await request(url, {
    method: "POST",
    body: JSON.stringify(call),
    headersTimeout: 0,
    reset: true,
  });
  if (statusCode !== 200) throw new Error(`The trial failed: ${await body.text()}`);
  return (await body.json()) as T;
}

/** The most that the whole isolate holds during `work`, in bytes of heap and buffers. */
export async function peakMemory(trial: Remote, work: () => Promise<unknown>): Promise<number> {
  const inspector = await connectInspector(await inspectorTarget(await trial.runtime.inspectorUrl()));
  try {
    await inspector.call("Debugger.enable");
    await trial.call("probe", true);
    const nextPause = () => inspector.next("Debugger.paused").then(() => true);
    let paused = nextPause();
    const ended = work().then(() => false);
    let peak = 0;
    while (await Promise.race([paused, ended])) {
      peak = Math.max(peak, await heapBytes(inspector));
      paused = nextPause();
      await inspector.call("Debugger.resume");
    }
    if (peak === 0) throw new Error("The isolate never stopped for the inspector.");
    await trial.call("probe", false);
    return peak;
  } finally {
    inspector.close();
  }
}

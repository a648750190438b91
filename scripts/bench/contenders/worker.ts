import { fileURLToPath } from "node:url";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { type Runtime, startRuntime } from "../../../src/tools/local/runtime.ts";
import type { Server } from "../contender.ts";

/** Starts a Worker of `../worker/` with one class of objects. */
export async function startWorker(
  file: string,
  className: string,
  data: string,
  vars: Readonly<Record<string, string>> = {},
): Promise<Server> {
  const runtime = await startRuntime({
    name: "bench",
    strict: false,
    script: await bundleWorker(fileURLToPath(new URL(`../worker/${file}`, import.meta.url))),
    objects: { TIMBERLINE_NODES: className },
    vars,
    data,
    port: 0,
  });
  return serverOf(runtime);
}

/** All objects of a runtime are in one process. */
export const serverOf = ({ url, pid, stop }: Runtime): Server => ({ url, pids: () => [pid()], stop });

import { setTimeout } from "node:timers/promises";
import { locations, sentFrom } from "../../../support/cluster/requests.ts";
import type { ReaderPlan } from "../world/plan.ts";
import type { Scene } from "../world/scene.ts";

/** Reads the end of a log again and again, linearizable, each time from another location. */
export async function readTails(scene: Scene, { name, log, thinkMsMax }: ReaderPlan): Promise<void> {
  const random = scene.randomOf(name);
  const line = await scene.lineOf(name);
  const url = new URL(`/v1/logs/${encodeURIComponent(log.name)}/records?from=-1&max_bytes=1`, line.url);
  while (!scene.over.aborted) {
    await setTimeout(random.between(0, thinkMsMax));
    const beganMs = scene.now();
    const headers = { Accept: "application/json", ...sentFrom(random.pick(locations)) };
    const tail = await readTail(url, { headers, signal: scene.requestTimeout() }).catch((error: unknown) => {
      scene.say(() => `${name}: ${String((error as Error).cause ?? error)}`);
      return null;
    });
    if (tail === null) continue;
    scene.coverage.count("linearizable read");
    scene.reads.push({ reader: name, log: log.name, tail, beganMs, endedMs: scene.now() });
  }
}

async function readTail(url: URL, init: RequestInit): Promise<number> {
  const response = await fetch(url, init);
  const text = await response.text();
  if (!response.ok) throw new Error(`${response.status} ${text.slice(0, 120)}`);
  return (JSON.parse(text) as { readonly tail: number }).tail;
}

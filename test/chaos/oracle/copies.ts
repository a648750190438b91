import { untilServed } from "../../../src/tools/local/requests.ts";
import type { FinalLogs } from "../history.ts";
import { copyOf } from "../worker/copy-of.ts";
import { readLog } from "../world/logs.ts";
import { PATIENCE_MS, type Scene } from "../world/scene.ts";
import { until } from "../world/until.ts";

const pollMs = 250;

/** Waits for the handler of `worker/copier.ts`. Its copies must have each record once, in order. The production Worker has no handler. */
export async function checkCopies(scene: Scene, logs: FinalLogs): Promise<void> {
  const { url } = scene.cluster;
  const list = new URL("/v1/handlers", url);
  const lag = async () => (await untilServed<{ handlers: { lag: number }[] }>(list)).handlers[0]?.lag;
  if ((await lag()) === undefined) return;
  if (!(await until(async () => (await lag()) === 0, PATIENCE_MS, pollMs)))
    scene.faults.push("the handler does not catch up");
  for (const [name, texts] of logs) {
    if (!name.startsWith("seed")) continue;
    const copy = await readLog(new URL(`/v1/logs/${encodeURIComponent(`copy/${name}`)}`, url));
    const words = texts.flatMap((text) => copyOf(text) ?? []);
    const wrong = [...words, undefined].findIndex((word, seq) => copy[seq] !== word);
    if (wrong !== -1)
      scene.faults.push(`${name}: the handler's copy has ${copy[wrong]} at ${wrong}, not ${words[wrong]}`);
    scene.coverage.count("log copied by the handler");
  }
}

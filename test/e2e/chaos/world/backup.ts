import { join } from "node:path";
import { Program } from "../../../support/cli/program.ts";
import type { Append } from "../history.ts";
import { ChaosCluster } from "./chaos-cluster.ts";
import { readLog } from "./logs.ts";
import type { Scene } from "./scene.ts";
import { sign } from "./tokens.ts";

/** How often a command is run again, as its user would after an interruption. */
const attemptsMax = 3;
/** How long the token of the command line lasts, seconds. */
const tokenS = 600;

/**
 * Backs up the cluster with the command line, and restores the file into a new cluster. Each log there must
 * be the beginning of its original, with all records that were acknowledged before the backup began. The
 * bank must be sound there too.
 */
export async function backUp(scene: Scene): Promise<void> {
  const { archives, isClosed, shards } = scene.cluster;
  const copy = new ChaosCluster({ archives, isClosed, shards });
  copy.onLog = (message) => scene.noteClockLag(message);
  const file = join(copy.directory, "copy.backup");
  const acknowledged = scene.appends.filter(({ acknowledgedMs }) => acknowledgedMs !== null);
  const beganMs = scene.now();
  try {
    await run(scene, scene.cluster, "backup", file);
    const bank = scene.bank?.backedUpAt(beganMs);
    await copy.start();
    await run(scene, copy, "restore", file);
    for (const { name } of scene.plan.logs) await compare(scene, copy, name, acknowledged);
    await bank?.check(copy.url);
  } finally {
    await copy.stop();
    copy.remove();
  }
}

async function compare(
  scene: Scene,
  copy: ChaosCluster,
  name: string,
  acknowledged: readonly Append[],
): Promise<void> {
  const read = ({ url }: ChaosCluster) => readLog(new URL(`/v1/logs/${encodeURIComponent(name)}`, url));
  const [restored, original] = [await read(copy), await read(scene.cluster)];
  const wrong = restored.findIndex((text, seq) => text !== original[seq]);
  if (wrong !== -1) scene.faults.push(`${name}: the backup has another record at ${wrong}`);
  const kept = new Set(restored);
  const lost = acknowledged.find(
    ({ log, records }) => log === name && !records.every((text) => kept.has(text)),
  );
  if (lost !== undefined)
    scene.faults.push(`${name}: the backup lacks an acknowledged batch of ${lost.writer}`);
}

/** Runs a command until it succeeds. Throws if it never does. */
async function run(scene: Scene, cluster: ChaosCluster, ...args: readonly string[]): Promise<void> {
  const { url, directory, isClosed } = cluster;
  const token = isClosed ? { TIMBERLINE_TOKEN: await sign(tokenS) } : {};
  const program = new Program(directory, { TIMBERLINE_URL: url, ...token });
  for (let attempt = 1; ; attempt += 1) {
    const { code, stderr } = await program.run(...args);
    scene.say(() => `${args[0]}: exit code ${code} ${stderr}`);
    if (code === 0) return;
    if (attempt === attemptsMax) throw new Error(`${args[0]} fails: ${stderr}`);
  }
}

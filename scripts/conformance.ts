/** The command `npm run conformance`, which runs the public Durable Streams test suite. */

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { SHARDS_MAX } from "../src/log/slot.ts";
import { withCluster } from "../src/tools/local/cluster.ts";
import { currentLeader, moveLeadership, Platform, tryFetch } from "../src/tools/local/requests.ts";
import { shardsNow, widestOf } from "../test/support/cluster/shards.ts";
import { parseCommandLine, runProgram, shardsOption, UsageError, urlOption } from "./options.ts";

const SUITE = "test/e2e/conformance/conformance.slow.test.ts";
const ROOT = fileURLToPath(new URL("..", import.meta.url));
const VITEST = join(ROOT, "node_modules/vitest/vitest.mjs");
const nodeCount = 3;
const EVERY_MS = 2_000;

const USAGE = `Usage: npm run conformance -- [options]

Runs the public suite of the Durable Streams protocol against a new local cluster of three nodes, and prints
how many of its tests passed. Exits with 1 if one failed.

  --disturb     Moves leadership to another node every two seconds
  --shards N    The cluster has N shards (default 1). --disturb reaches only the first
  --splits      Splits a shard every two seconds, until there are ${SHARDS_MAX}
  --url URL     Tests this server instead of a local cluster, with the token in CONFORMANCE_TOKEN if it needs one
  --help        Shows this help`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      disturb: { type: "boolean", default: false },
      shards: { type: "string", default: "1" },
      splits: { type: "boolean", default: false },
      url: { type: "string" },
    },
  });
  if (values.url !== undefined) {
    if (values.disturb || values.splits || values.shards !== "1")
      throw new UsageError("--disturb, --splits and --shards work only with the local cluster");
    await runSuite(urlOption(values.url));
    return;
  }
  if (values.splits && values.shards === String(SHARDS_MAX))
    throw new UsageError(`--splits needs fewer than ${SHARDS_MAX} shards`);
  const vars = { TIMBERLINE_SHARDS: String(shardsOption(values.shards)) };
  const directory = await mkdtemp(join(tmpdir(), "timberline-conformance-"));
  try {
    const options = { data: join(directory, "data"), nodes: nodeCount, port: 0, vars };
    await withCluster(options, async ({ url }) => {
      await runDisturbed(url, [
        ...(values.disturb ? [moveLeader] : []),
        ...(values.splits ? [splitShards] : []),
      ]);
      const broken = Object.keys((await new Platform(url).usage()).refused);
      if (broken.length > 0) throw new Error(`Rules of Cloudflare were broken: ${broken.join(", ")}`);
    });
  } finally {
    await rm(directory, { recursive: true });
  }
});

/** Throws if a test fails. */
async function runSuite(url: string): Promise<void> {
  const child = spawn(process.execPath, [VITEST, "run", SUITE], {
    cwd: ROOT,
    stdio: ["ignore", "inherit", "inherit"],
    env: { ...process.env, CONFORMANCE_URL: url },
  });
  const [code] = await once(child, "exit");
  if (code !== 0) throw new Error("The suite did not pass");
}

/** Something that happens until the suite is over. Returns a line that says how often it happened. */
type Disturbance = (url: string, over: AbortSignal) => Promise<string>;

async function runDisturbed(url: string, disturbances: readonly Disturbance[]): Promise<void> {
  const over = new AbortController();
  const lines = Promise.all(disturbances.map((disturb) => disturb(url, over.signal)));
  try {
    await runSuite(url);
  } finally {
    over.abort();
    for (const line of await lines) console.log(line);
  }
}

/** Waits until the next disturbance is due. Returns false if the suite is over. */
function isDue(over: AbortSignal): Promise<boolean> {
  return setTimeout(EVERY_MS, true, { signal: over }).catch(() => false);
}

/** Hands leadership to the next node again and again. */
async function moveLeader(url: string, over: AbortSignal): Promise<string> {
  let moves = 0;
  while (await isDue(over)) {
    const { leader } = await currentLeader(url);
    await moveLeadership(url, (leader % nodeCount) + 1);
    moves += 1;
  }
  return `Leadership moved ${moves} times`;
}

/**
 * Splits the widest shard again and again. A shard refuses while its last split is not complete. Throws if
 * none has split.
 */
async function splitShards(url: string, over: AbortSignal): Promise<string> {
  const first = await shardsNow(url);
  let shards = first;
  while (shards.length < SHARDS_MAX && (await isDue(over))) {
    shards = await shardsNow(url);
    await tryFetch(
      new URL(`/v1/cluster/shards/${widestOf(shards).id}/splits`, url),
      { method: "POST" },
      over,
    );
  }
  if (shards.length === first.length) throw new Error("No shard has split");
  return `Shards split ${shards.length - first.length} times`;
}

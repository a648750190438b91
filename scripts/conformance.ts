import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { groupsMax } from "../src/core/log/slot.ts";
import { withCluster } from "../src/tools/local/cluster.ts";
import { attempt, currentLeader, moveLeadership, Platform } from "../src/tools/local/requests.ts";
import { groupsNow, widestOf } from "../test/chaos/world/groups.ts";
import { groupsOption, parseCommandLine, runProgram, UsageError, urlOption } from "./options.ts";

const SUITE = "test/conformance/conformance.test.ts";
const ROOT = fileURLToPath(new URL("..", import.meta.url));
const VITEST = join(ROOT, "node_modules/vitest/vitest.mjs");
const NODES = 3;
const EVERY_MS = 2_000;

const USAGE = `Usage: npm run conformance -- [options]

Runs the public suite of the Durable Streams protocol against a new local cluster of three nodes, and prints
how many of its tests passed. Exits with 1 if one failed.

  --disturb     Moves leadership to another node every two seconds
  --groups N    The cluster has N Raft groups (default 1). --disturb reaches only the first
  --splits      Splits a group every two seconds, until there are ${groupsMax}
  --url URL     Tests this server instead of a local cluster, with the token in CONFORMANCE_TOKEN if it needs one
  --help        Show this`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      disturb: { type: "boolean", default: false },
      groups: { type: "string", default: "1" },
      splits: { type: "boolean", default: false },
      url: { type: "string" },
    },
  });
  if (values.url !== undefined) {
    if (values.disturb || values.splits || values.groups !== "1")
      throw new UsageError("--disturb, --splits and --groups work only with the local cluster");
    await runSuite(urlOption(values.url));
    return;
  }
  if (values.splits && values.groups === String(groupsMax))
    throw new UsageError(`--splits needs fewer than ${groupsMax} groups`);
  const vars = { GROUPS: String(groupsOption(values.groups)) };
  const directory = await mkdtemp(join(tmpdir(), "timberline-conformance-"));
  try {
    const options = { data: join(directory, "data"), nodes: NODES, port: 0, vars };
    await withCluster(options, async ({ url }) => {
      await runDisturbed(url, [
        ...(values.disturb ? [moveLeader] : []),
        ...(values.splits ? [splitGroups] : []),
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
  const child = spawn(process.execPath, [VITEST, "run", "--project", "conformance", SUITE], {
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

/** Waits until the next disturbance is due. False: the suite is over. */
function isDue(over: AbortSignal): Promise<boolean> {
  return setTimeout(EVERY_MS, true, { signal: over }).catch(() => false);
}

/** Hands leadership to the next node again and again. */
async function moveLeader(url: string, over: AbortSignal): Promise<string> {
  let moves = 0;
  while (await isDue(over)) {
    const { leader } = await currentLeader(url);
    await moveLeadership(url, (leader % NODES) + 1);
    moves += 1;
  }
  return `Leadership moved ${moves} times`;
}

/** Splits the widest group again and again. A group refuses while its last split is not complete. Throws if none has split. */
async function splitGroups(url: string, over: AbortSignal): Promise<string> {
  const first = await groupsNow(url);
  let groups = first;
  while (groups.length < groupsMax && (await isDue(over))) {
    groups = await groupsNow(url);
    await attempt(new URL(`/v1/cluster/groups/${widestOf(groups).id}/splits`, url), { method: "POST" }, over);
  }
  if (groups.length === first.length) throw new Error("No group has split");
  return `Groups split ${groups.length - first.length} times`;
}

import { spawn } from "node:child_process";
import { once } from "node:events";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import { fileURLToPath } from "node:url";
import { withCluster } from "../src/local/cluster.ts";
import { currentLeader, moveLeadership, Platform } from "../src/local/requests.ts";
import { eitherVersion } from "../test/chaos/last-release.ts";
import { deploy } from "../test/chaos/world/versions.ts";
import {
  groupsOption,
  integerOption,
  parseCommandLine,
  runProgram,
  UsageError,
  urlOption,
} from "./options.ts";

const SUITE = "test/conformance/conformance.test.ts";
const ROOT = fileURLToPath(new URL("..", import.meta.url));
const VITEST = join(ROOT, "node_modules/vitest/vitest.mjs");
const NODES = 3;
const MOVE_EVERY_MS = 2_000;

const USAGE = `Usage: npm run conformance -- [options]

Runs the public suite of the Durable Streams protocol against a new local cluster of three nodes, and prints
how many of its tests passed. Exits with 1 if one failed.

  --disturb     Moves leadership to another node every two seconds
  --groups N    The cluster has N Raft groups (default 1). --disturb and --last reach only the first
  --last PLACES These run the last release, and the others the sources: 0 is the Worker, 1 to 3 are nodes, as in 0,2
  --url URL     Tests this server instead of a local cluster, with the token in CONFORMANCE_TOKEN if it needs one
  --help        Show this`;

await runProgram(USAGE, async () => {
  const { values } = parseCommandLine({
    options: {
      disturb: { type: "boolean", default: false },
      groups: { type: "string", default: "1" },
      last: { type: "string", default: "" },
      url: { type: "string" },
    },
  });
  if (values.url !== undefined) {
    if (values.disturb || values.groups !== "1" || values.last !== "")
      throw new UsageError("--disturb, --groups and --last work only with the local cluster");
    await runSuite(urlOption(values.url));
    return;
  }
  const vars = { GROUPS: String(groupsOption(values.groups)) };
  const directory = await mkdtemp(join(tmpdir(), "timberline-conformance-"));
  try {
    const places = values.last
      .split(",")
      .filter(Boolean)
      .map((place) => integerOption("last", place, 0, NODES));
    const worker = places.length === 0 ? {} : { entryPoint: eitherVersion() };
    const options = { data: join(directory, "data"), nodes: NODES, port: 0, vars, ...worker };
    await withCluster(options, async ({ url }) => {
      await deploy(url, "last", places);
      await (values.disturb ? runDisturbed(url) : runSuite(url));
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

async function runDisturbed(url: string): Promise<void> {
  const over = new AbortController();
  const moves = moveLeader(url, over.signal);
  try {
    await runSuite(url);
  } finally {
    over.abort();
    console.log(`Leadership moved ${await moves} times`);
  }
}

/** Hands leadership to the next node again and again. Returns how many times it moved. */
async function moveLeader(url: string, over: AbortSignal): Promise<number> {
  let moves = 0;
  while (!over.aborted) {
    await setTimeout(MOVE_EVERY_MS, undefined, { signal: over }).catch(() => undefined);
    if (over.aborted) break;
    const { leader } = await currentLeader(url);
    await moveLeadership(url, (leader % NODES) + 1);
    moves += 1;
  }
  return moves;
}

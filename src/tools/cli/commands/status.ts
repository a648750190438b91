import { setTimeout } from "node:timers/promises";
import type { ClusterMember, ClusterStatus, ShardSummary } from "../../../client/cluster-status.ts";
import { isProblem } from "../../../client/errors.ts";
import { unreachable, workerLimitIn } from "../../../client/failure.ts";
import {
  type Health,
  healthOf,
  replacementText,
  shardFacts,
  shardsIn,
  storageShare,
  worstIn,
} from "../../../client/wording/health.ts";
import {
  elsewhere,
  misplacedText,
  permissionsText,
  signedPermissions,
} from "../../../client/wording/settings.ts";
import { progressIn } from "../../../client/wording/splits.ts";
import { span } from "../../../client/wording/text.ts";
import { manifest } from "../../local/manifest.ts";
import { command, globalOptions, option, shardOption } from "../command.ts";
import { type Client, connect } from "../connect.ts";
import { exitCodes, Failure, sentenceOf } from "../failure.ts";
import { answer, styled, table } from "../output.ts";

/** How often the nodes are asked, ms. */
const everyMs = 1_000;

const colours = { well: "green", warning: "yellow", down: "red" } as const;

export const status = command({
  about: "Show the nodes of a cluster, and what needs attention.",
  example: "--watch",
  takes: { watch: option("-w, --watch", "show it again each second"), shard: shardOption },
  async run({ watch, shard }) {
    const cluster = connect().timberline.cluster();
    let before: { readonly index: number; readonly at: number } | null = null;
    for (;;) {
      const status = await cluster.status({ shard });
      const index = shardsIn(status).reduce((sum, { commitIndex }) => sum + commitIndex, 0);
      const now = { index, at: performance.now() };
      const rate = before && Math.round(((now.index - before.index) * 1_000) / (now.at - before.at));
      if (watch && process.stdout.isTTY && !globalOptions.json) console.clear();
      await answer(status, () => withSplits(statusText(status, rate), shardsIn(status)));
      if (!watch) return;
      before = now;
      await setTimeout(everyMs);
    }
  },
});

/** A text, followed by the splits that are in progress in these shards. */
export const withSplits = (text: string, shards: readonly ShardSummary[]): string =>
  [text, ...progressIn(shards)].join("\n\n");

/** A table of shards. */
export function shardsText(shards: readonly ShardSummary[]): string {
  const rows = shards.map((shard) => {
    const { level, leader, state, storage, silent } = shardFacts(shard);
    return [shard.id, leader, shard.term, styled(colours[level], state), storage, silent];
  });
  return table(["shard", "leader", "term", "state", "storage", "nodes down"], rows);
}

/** A status for people. `rate`: committed batches a second. */
function statusText(status: ClusterStatus, rate: number | null): string {
  const { level, text } = healthOf(status);
  const speed = rate === null ? "" : `  ${rate} batches/s`;
  const where = status.jurisdiction === undefined ? "" : `jurisdiction ${status.jurisdiction}  `;
  const headline = (what: string): string =>
    `${styled("bold", status.name)}  ${where}${what}${speed}  ${styled(colours[level], text)}\n\n`;
  if (status.shards !== undefined)
    return `${headline(`${status.shards.length} shards`)}${shardsText(status.shards)}\n\n\`timberline status --shard ID\` shows the nodes of a shard.${replacementsText(status)}`;
  const rows = status.members.map((member) => [
    member.id,
    member.region,
    roleOf(member),
    member.lastIndex ?? "",
    member.lag ?? "",
    storageOf(member),
  ]);
  const head = ["node", "region", "role", "last entry", "lag", "storage"];
  const shard = status.shard === undefined ? "" : `shard ${status.shard}  `;
  return headline(`${shard}term ${status.term}`) + table(head, rows) + replacementsText(status);
}

/** A paragraph for each shard whose leader has ever replaced a member. */
function replacementsText(status: ClusterStatus): string {
  const paragraphs = shardsIn(status).flatMap(({ id, configuration }) => {
    const last = configuration?.lastReplacement;
    const shard = status.shard === undefined ? "" : `Shard ${id}: `;
    return last ? `\n\n${shard}${replacementText(last)} (${new Date(last.at).toISOString()}).` : [];
  });
  return paragraphs.join("");
}

function storageOf(member: ClusterMember): string {
  const share = storageShare(member);
  return share === null ? "" : `${Math.round(share * 100)} %`;
}

function roleOf({ state, role, part }: ClusterMember): string {
  if (state !== "started") return styled("red", state);
  const name = part === "learner" ? part : (role ?? state);
  return name === "leader" ? styled("green", name) : name;
}

const labels = { well: ["green", "ok"], warning: ["yellow", "look"], down: ["red", "wrong"] } as const;

export const doctor = command({
  about:
    "Check a deployment: address, version, clock, token, nodes, regions and subscriptions. Changes nothing.",
  example: "--context prod",
  async run() {
    for await (const check of checksOf(connect(), manifest().version)) {
      await answer(check, checkText);
      if (check.level === "down") process.exitCode = exitCodes.failed;
    }
  },
});

function checkText({ what, level, text }: Check): string {
  const [colour, label] = labels[level];
  return `${styled(colour, label.padEnd(5))}  ${what.padEnd(7)}  ${text}`;
}

/** One finding about a deployment, and what to do about it. */
interface Check extends Health {
  readonly what: string;
}

const well = (what: string, text: string): Check => ({ what, level: "well", text });
const warning = (what: string, text: string): Check => ({ what, level: "warning", text });

/** The clock difference that the server allows when it checks a token, ms. */
const clockMsMax = 5_000;
const answerMs = 10_000;

/** Looks at a deployment from outside, and changes nothing. If nothing answers, there is only one finding. */
export async function* checksOf(client: Client, version: string): AsyncGenerator<Check> {
  const { url } = client.target;
  const startedAt = performance.now();
  try {
    const service = await serviceAt(client);
    const ms = Math.round(performance.now() - startedAt);
    yield well("address", `${url} answers in ${ms} ms.`);
    yield versionCheck(service.version, version);
    if (service.date !== null) yield clockCheck(Date.parse(service.date) - Date.now());
  } catch (error) {
    yield { what: "address", level: "down", text: sentenceOf(error) };
    return;
  }
  yield* clusterChecks(client);
}

/** Asks the cheapest route, because the free plan gives a request 10 ms of processor time. Throws unless Timberline answers. */
async function serviceAt({ target: { url } }: Client) {
  const health = `${url.replace(/\/+$/, "")}/healthz`;
  const response = await fetch(health, { signal: AbortSignal.timeout(answerMs) }).catch((error: unknown) => {
    throw unreachable(url, error);
  });
  const limit = workerLimitIn({ status: response.status, text: await response.clone().text() });
  if (limit !== null) throw new Failure(limit.detail);
  const { name, version } = Object(await response.json().catch(() => null));
  if (name === "timberline") return { version: String(version), date: response.headers.get("Date") };
  throw new Failure(`${url} answers, but is not Timberline. Maybe the address lacks a path.`);
}

function versionCheck(theirs: string, own: string): Check {
  if (theirs === own) return well("version", `${own}, here and there.`);
  const text = `It runs ${theirs}, and this program is ${own}. Deploy or install the newer one.`;
  return warning("version", text);
}

/** Checks this machine's clock. `aheadMs`: how far the server's clock is ahead. Its `Date` header has only whole seconds. */
function clockCheck(aheadMs: number): Check {
  if (Math.abs(aheadMs) <= clockMsMax) return well("clock", "This machine's clock is right.");
  const way = aheadMs > 0 ? "slow" : "fast";
  const text = `This machine's clock is ${span(Math.abs(aheadMs))} ${way}. Tokens that it makes may be refused: set it.`;
  return warning("clock", text);
}

/** Checks the clocks of the leaders. A leader's clock decides all times in its logs, and when leases and logs end. */
function* leaderClockCheck(status: ClusterStatus, now: number): Generator<Check> {
  const clockOf = ({ leader, members }: ShardSummary) => members.find(({ id }) => id === leader)?.clock;
  if (shardsIn(status).every((shard) => clockOf(shard) === undefined)) return;
  const wrong = worstIn(status, (shard) => wrongClock((clockOf(shard) ?? now) - now));
  yield { ...well("leader", "The leader's clock agrees with this machine's."), ...wrong };
}

function wrongClock(aheadMs: number): Health | null {
  if (Math.abs(aheadMs) <= clockMsMax) return null;
  const way = aheadMs > 0 ? "ahead of" : "behind";
  const text = `The leader's clock is ${span(Math.abs(aheadMs))} ${way} this machine's. If this one is right, logs get wrong times, and leases and logs end at the wrong time: let another node lead (\`timberline transfer\`).`;
  return { level: "warning", text };
}

/** Checks the token and the cluster. It asks only for the status, which needs no leader and is quick. */
async function* clusterChecks({ target: { token }, timberline }: Client): AsyncGenerator<Check> {
  const accepted = well("token", tokenText(token));
  try {
    const status = await timberline.cluster().status();
    yield accepted;
    yield* leaderClockCheck(status, Date.now());
    yield regionCheck(status);
    yield { what: "health", ...healthOf(status) };
  } catch (error) {
    if (isProblem(error, "forbidden")) {
      yield accepted;
      yield warning("health", "Not looked at: that needs a token for `read` on all logs.");
    } else {
      const what = isProblem(error, "unauthorized") ? "token" : "health";
      yield { what, level: "down", text: sentenceOf(error) };
    }
  }
}

function tokenText(token: string | undefined): string {
  if (token === undefined) return "It needs none: a cluster on this machine lets everyone do everything.";
  const permissions = signedPermissions(token);
  return permissions === null ? "It is an admin token: it may do everything." : permissionsText(permissions);
}

/** Checks the regions. Two nodes in one region may fail together, but a jurisdiction has only two regions. */
function regionCheck(status: ClusterStatus): Check {
  const regions = new Set(shardsIn(status).flatMap(({ members }) => members.map(({ region }) => region)));
  if (status.jurisdiction !== undefined) {
    const text = `${[...regions].join(", ")}: in the jurisdiction ${status.jurisdiction}.`;
    return {
      ...well("regions", text),
      ...worstIn(status, (shard) => (hasOneRegion(shard) ? wrongRegions(shard) : null)),
    };
  }
  const spread = status.shards === undefined ? "one node in each" : "no shard has two nodes in one of them";
  return { ...well("regions", `${[...regions].join(", ")}: ${spread}.`), ...worstIn(status, wrongRegions) };
}

const hasOneRegion = ({ members }: ShardSummary): boolean =>
  new Set(members.map(({ region }) => region)).size === 1;

function wrongRegions({ members }: ShardSummary): Health | null {
  const regions = members.map(({ region }) => region);
  const twice = regions.find((region, at) => regions.indexOf(region) !== at);
  const misplaced = members.find(({ region }) => region in elsewhere);
  if (misplaced !== undefined) {
    const text = `${misplacedText(regions)} Choose its region yourself: \`timberline members replace ${misplaced.id} REGION\`.`;
    return { level: "warning", text };
  }
  if (twice === undefined) return null;
  const { id } = members[regions.lastIndexOf(twice)] ?? {};
  const text = `Several nodes are in ${twice}, and may fail together. Move one: \`timberline members replace ${id} REGION\`.`;
  return { level: "warning", text };
}

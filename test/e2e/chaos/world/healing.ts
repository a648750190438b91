import { currentLeader, fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { statusOf } from "../../../support/cluster/requests.ts";
import { shardQuery } from "../../../support/cluster/shards.ts";
import { ask } from "./ask.ts";
import { type Scene, WAIT_TIMEOUT_MS } from "./scene.ts";
import { until } from "./until.ts";

/** The regions of the three nodes with which each shard begins, sorted. */
const regions = "enam,weur,wnam";
/** Shorter than the time after which a shard falls asleep. */
const pollMs = 200;

/** Deletes the database of a member. `place`: see `victimIn`. Returns the member. */
export async function loseStorage(scene: Scene, shard: string, place: number): Promise<number> {
  const node = await victimIn(scene, shard, place);
  await ask(scene, "POST", `/v1/local/nodes/${node}/abort?erase=true&shard=${shard}`);
  return node;
}

/**
 * Flips a bit in a row of a member, which keeps running. With `log`, in a batch of that log. Returns the
 * member.
 */
export async function damageRow(scene: Scene, shard: string, place: number, log?: string): Promise<number> {
  const node = await victimIn(scene, shard, place);
  const seed = scene.randomOf(`damage ${scene.settled}`).below(2 ** 31);
  scene.hasDamage = true;
  await ask(scene, "PUT", `/chaos/damage?place=${node}&shard=${shard}`, { seed, log });
  return node;
}

/**
 * The member at a place; place 0 is the leader. Waits until the shard has healed, so that only a minority is
 * ever bad.
 */
async function victimIn(scene: Scene, shard: string, place: number): Promise<number> {
  const [flaw] = await flawsLeft(scene, shard);
  if (flaw !== undefined) throw new Error(`shard ${shard}: ${flaw}`);
  const { url } = scene.cluster;
  if (place === 0) return (await currentLeader(url, {}, shardQuery(shard))).leader;
  const { voters } = (await statusOf(url, shardQuery(shard))).configuration;
  return voters[place % voters.length] ?? 0;
}

/**
 * Waits until a shard has a sound voter in each of its regions, and no other member. Returns what is still
 * wrong after `timeoutMs`. It sends no command. It only reads, because nodes check their rows and their
 * peers only while they are awake.
 */
export async function flawsLeft(
  scene: Scene,
  shard: string,
  timeoutMs = WAIT_TIMEOUT_MS,
): Promise<readonly string[]> {
  const { url } = scene.cluster;
  let flaws: readonly string[] = [];
  const isHealed = async (): Promise<boolean> => {
    flaws = await flawsIn(scene, shard);
    if (flaws.length > 0) await fetch(new URL("/v1/logs?limit=1", url)).then((answer) => answer.text());
    return flaws.length === 0;
  };
  await until(isHealed, timeoutMs, pollMs);
  return flaws.map((flaw) => `the shard does not heal: ${flaw}`);
}

async function flawsIn(scene: Scene, shard: string): Promise<readonly string[]> {
  const { url } = scene.cluster;
  const { configuration, members, verdicts } = await statusOf(url, shardQuery(shard));
  if (verdicts.some(({ kind }) => kind === "replicas-differ")) return ["its replicas differ"];
  if (configuration.state !== "stable") return [`its configuration is ${configuration.state}`];
  const found = String(members.map(({ region }) => region).toSorted());
  if (found !== regions || configuration.voters.length !== members.length)
    return [`its members are in ${found}`];
  const flaws = members.map(async ({ id, state }) => {
    if (state !== "started") return [`node ${id} is ${state}`];
    if (!scene.hasDamage) return [];
    const isDamaged = await fetchUntilOk<boolean>(new URL(`/chaos/damage?place=${id}&shard=${shard}`, url));
    return isDamaged ? [`node ${id} has a damaged row`] : [];
  });
  return (await Promise.all(flaws)).flat();
}

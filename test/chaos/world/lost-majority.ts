import { untilServed } from "../../../src/local/requests.ts";
import { firstSlotOf } from "../../../src/log/slot.ts";
import { statusOf } from "../../cluster/requests.ts";
import { recordOf } from "../clients/record-of.ts";
import { bothWays, FAR_HEADER, FAR_WORKER, type Way, WORKER } from "../worker/network.ts";
import { ask } from "./ask.ts";
import { groupQuery, nameAfter } from "./groups.ts";
import type { LogPlan } from "./plan.ts";
import { PATIENCE_MS, type Scene } from "./scene.ts";
import { until } from "./until.ts";

/** A record of this length fills a volume. */
const volumeLength = 60_000;
/** How long a split in doubt may take to end by itself, ms. */
const doubtMs = 10_000;

interface Described {
  readonly tail: number;
  readonly archived?: number;
}

/**
 * One node gives up the others by force, while they keep running as a second cluster on the same bucket. Later they come back.
 *
 * The survivor has the newest log, and the scene's clients stay on its side. So they may lose nothing, and the oracle judges them as
 * always. The other side has a Worker of its own. Whatever is acknowledged there must leave no trace in the survivor's logs. If groups
 * split, nobody writes there: the other side may complete a split, and then its records rightly stay.
 */
export async function loseMajority(scene: Scene, group: string): Promise<void> {
  const { survivor, lost, regions } = await cutOff(scene, group);
  const growsFirst = scene.randomOf("survivor").chance(0.5);
  try {
    const [path] = await Promise.all([
      recover(scene, group, survivor, lost),
      scene.cluster.splits || diverge(scene),
    ]);
    if (growsFirst) await grow(scene, group, regions);
    // The lost nodes may acknowledge appends until they reach the survivor, so the clients are kept from them until then.
    await cut(scene, group, between([WORKER], lost));
    await waitFor("the nodes that were given up still serve", () =>
      askFar(scene, "GET", path).then(Boolean, () => false),
    );
  } finally {
    // The next seed needs a whole cluster, also after a finding.
    await cut(scene, group, []);
    await grow(scene, group, regions);
  }
}

/** Cuts the node with the newest log off from the others. `regions`: where the others are. */
async function cutOff(scene: Scene, group: string) {
  const { url } = scene.cluster;
  // The far Worker learns who the members are.
  await askFar(scene, "PUT", pathIn(group, "before-the-cut"), {});
  const nodes = (await statusOf(url, groupQuery(group))).members.map(({ id }) => id);
  // Nothing is committed while the survivor is chosen.
  await cut(scene, group, between(nodes, nodes));
  const [newest, ...others] = (await statusOf(url, groupQuery(group))).members.toSorted(
    (a, b) => b.last_term - a.last_term || b.last_index - a.last_index,
  );
  const survivor = newest?.id ?? 0;
  const lost = others.map(({ id }) => id);
  const apart = between([WORKER, survivor], [FAR_WORKER, ...lost]);
  await cut(scene, group, [...apart, ...between(lost, lost)]);
  // A cut does not end the sockets that are open already.
  scene.cutLines();
  await cut(scene, group, apart);
  return { survivor, lost, regions: others.map(({ region }) => region) };
}

/** Forces the recovery. Returns the path of a new log, which only the survivor's cluster has. */
async function recover(
  scene: Scene,
  group: string,
  survivor: number,
  lost: readonly number[],
): Promise<string> {
  const { url } = scene.cluster;
  // Both requests wait for the lost nodes as long as they may.
  const query = `?timeout_ms=1000&group=${group}`;
  await waitFor("the survivor does not go on alone", async () => {
    await ask(scene, "POST", `/v1/clusters/main/members/${survivor}/recover${query}`, {
      lost,
      accept_data_loss: true,
    });
    return (await statusOf(url, query)).members.length === 1;
  });
  await endDoubt(scene, group, query);
  const path = pathIn(group, `without-${lost.join("-")}`);
  await untilServed(new URL(path, url), { method: "PUT" });
  return path;
}

/** Gives a new group up if its split stays in doubt. Most of its nodes were never born then, so it has acknowledged nothing. */
async function endDoubt(scene: Scene, group: string, query: string): Promise<void> {
  const splitNow = async () => (await statusOf(scene.cluster.url, query)).split;
  if (await until(async () => (await splitNow())?.step !== "in-doubt", doubtMs)) return;
  const path = `/v1/clusters/main/groups/${group}/splits/${(await splitNow())?.into}`;
  await ask(scene, "DELETE", `${path}?accept_data_loss=true`);
  scene.marks.count("split in doubt given up");
}

/** Gives the survivor new members, unless it has some. */
function grow(scene: Scene, group: string, regions: readonly string[]): Promise<void> {
  return waitFor("the survivor gets no new members", async () => {
    const { members, configuration } = await statusOf(scene.cluster.url, groupQuery(group));
    if (members.length > 1) return configuration.state === "stable";
    const change = { add: regions.map((region) => ({ region })), expected_index: configuration.index };
    await ask(scene, "POST", `/v1/clusters/main/members${groupQuery(group)}`, change);
    return false;
  });
}

/** Makes the lost majority archive records of its own in each log, and then trim or delete all of the log. */
async function diverge(scene: Scene): Promise<void> {
  const spoil = async ({ name, kind }: LogPlan): Promise<void> => {
    const path = `/v1/logs/${encodeURIComponent(name)}`;
    const describe = () => askFar<Described>(scene, "GET", path);
    const { tail } = await describe();
    const records = [recordOf(kind, "of the lost majority".padEnd(volumeLength))];
    await askFar(scene, "POST", `${path}/records`, { records });
    await askFar(scene, "POST", `${path}/records`, { records });
    await waitFor(
      "the lost majority archives nothing",
      async () => ((await describe()).archived ?? 0) > tail,
    );
    const trims = scene.randomOf(name).chance(0.5);
    if (trims) await askFar(scene, "POST", `${path}/trim`, { before: tail + 2 });
    // A deletion that is sent again finds no log.
    else await askFar(scene, "DELETE", path).catch(() => undefined);
    scene.marks.count(`log ${trims ? "trimmed" : "deleted"} by a lost majority`);
  };
  await Promise.all(scene.plan.logs.map(spoil));
}

/** Asks the Worker on the side of the lost majority. Throws if it refuses. */
function askFar<T>({ cluster }: Scene, method: string, path: string, value?: unknown): Promise<T> {
  const headers = { [FAR_HEADER]: "true", "Content-Type": "application/json" };
  const body = value === undefined ? null : JSON.stringify(value);
  return untilServed(new URL(path, cluster.url), { method, headers, body });
}

const between = (some: readonly number[], others: readonly number[]): readonly Way[] =>
  some.flatMap((one) => others.flatMap((other) => bothWays(one, other)));

/** The path of a log that stays in this group. */
const pathIn = (group: string, prefix: string): string =>
  `/v1/logs/${nameAfter(firstSlotOf(`~${group}`), prefix)}`;

const cut = (scene: Scene, group: string, cuts: readonly Way[]) =>
  ask(scene, "PUT", "/chaos/network", { group, cuts, trouble: 0 });

async function waitFor(finding: string, isDone: () => Promise<boolean>): Promise<void> {
  if (!(await until(isDone, PATIENCE_MS))) throw new Error(finding);
}

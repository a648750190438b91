import { currentLeader, untilServed } from "../../../src/local/requests.ts";
import { statusOf } from "../../cluster/requests.ts";
import { type Version, WORKER } from "../worker/network.ts";
import { groupQuery } from "./groups.ts";

/** The Worker, and all nodes. */
export async function placesOf(url: string): Promise<readonly number[]> {
  return [WORKER, ...(await statusOf(url)).members.map(({ id }) => id)];
}

/** Gives a version to the Worker, or to a node, which starts again if it had another one. */
export async function setVersion(url: string, place: number, version: Version, group = "0"): Promise<void> {
  await untilServed(new URL(`/chaos/version?place=${place}&group=${group}`, url), {
    method: "PUT",
    body: version,
  });
}

/** Gives a version to the Worker and to nodes, one after the other, each as soon as their group has a leader. */
export async function deploy(
  url: string,
  version: Version,
  places: readonly number[],
  group = "0",
): Promise<void> {
  for (const place of places) {
    await setVersion(url, place, version, group);
    await currentLeader(url, {}, groupQuery(group));
  }
}

import { currentLeader, untilServed } from "../../../src/local/requests.ts";
import { statusOf } from "../../cluster/requests.ts";
import { type Version, WORKER } from "../worker/network.ts";

/** The Worker, and all nodes. */
export async function placesOf(url: string): Promise<readonly number[]> {
  return [WORKER, ...(await statusOf(url)).members.map(({ id }) => id)];
}

/** Gives a version to the Worker, or to a node, which starts again if it had another one. */
export async function setVersion(url: string, place: number, version: Version): Promise<void> {
  await untilServed(new URL(`/chaos/version?place=${place}`, url), { method: "PUT", body: version });
}

/** Gives a version to the Worker and to nodes, one after the other, each as soon as the cluster has a leader. */
export async function deploy(url: string, version: Version, places: readonly number[]): Promise<void> {
  for (const place of places) {
    await setVersion(url, place, version);
    await currentLeader(url);
  }
}

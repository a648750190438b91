import { SLOTS, shardIdAt, slotOf } from "../../../src/log/slot.ts";
import { currentLeader, fetchUntilOk } from "../../../src/tools/local/requests.ts";

/** Crashes the leader that has a log, in a local cluster that began with this many shards. */
export async function crashLeaderOf(url: string, log: string, shards: number): Promise<void> {
  const slot = slotOf(log);
  const query = `?shard=${shardIdAt(slot - (slot % (SLOTS / shards)))}`;
  const { leader } = await currentLeader(url, {}, query);
  await fetchUntilOk(new URL(`/v1/local/nodes/${leader}/abort${query}`, url), { method: "POST" });
}

import { SLOTS, shardIdAt, slotOf } from "../../../../../src/log/slot.ts";
import type { Status } from "../../../../../src/protocol/transport/status.ts";
import { Harness } from "../harness.ts";

/** A new isolate of a cluster `main` with the shards 0, 4, 8 and c. */
export async function fourShards(): Promise<Harness> {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_SHARDS: "4" });
  await api.bootstrap();
  return api.sibling();
}

/** A name that belongs to one of the four shards. */
export function logIn(id: string): string {
  for (let at = 0; ; at += 1) {
    const slot = slotOf(`log${at}`);
    if (shardIdAt(slot - (slot % (SLOTS / 4))) === id) return `log${at}`;
  }
}

/** Adds facts to the status of each node of a shard. */
export function report({ nodes }: Harness, shard: string, facts: Partial<Status>): void {
  const statusOf = nodes.status.bind(nodes);
  nodes.status = async (address) => {
    const status = await statusOf(address);
    return status !== null && address.shard === shard ? { ...status, ...facts } : status;
  };
}

/** Takes these nodes of a shard off the network. */
export function stop({ nodes }: Harness, shard: string, ...ids: readonly number[]): void {
  for (const id of ids) nodes.down.add(`${shard}/${id}`);
}

/** Resolves as soon as a Worker asks a node of this shard for its status. */
export function statusAsked({ nodes }: Harness, shard: string): Promise<void> {
  const { promise, resolve } = Promise.withResolvers<void>();
  const statusOf = nodes.status.bind(nodes);
  nodes.status = (address) => {
    if (address.shard === shard) resolve();
    return statusOf(address);
  };
  return promise;
}

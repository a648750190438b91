import { groupIdAt, SLOTS, slotOf } from "../../../src/log/slot.ts";
import { Harness } from "../harness.ts";

/** A new isolate of a cluster `main` with the groups 0, 4, 8 and c. */
export async function fourGroups(): Promise<Harness> {
  const api = new Harness({ LOCAL: "on", GROUPS: "4" });
  await api.send("PUT", "/v1/clusters/main");
  return api.sibling();
}

/** A name that belongs to one of the four groups. */
export function logIn(id: string): string {
  for (let at = 0; ; at += 1) {
    const slot = slotOf(`log${at}`);
    if (groupIdAt(slot - (slot % (SLOTS / 4))) === id) return `log${at}`;
  }
}

/** Stops a majority of a group, so that it has no leader. */
export function stop({ nodes }: Harness, group: string, ...ids: readonly number[]): void {
  for (const id of ids) nodes.down.add(`${group}/${id}`);
  nodes.leaders.set(group, null);
}

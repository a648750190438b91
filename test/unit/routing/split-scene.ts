import { expect, vi } from "vitest";
import type { ScriptedNodes } from "../../simulation/scripted/nodes.ts";
import { namesIn, newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import type { Harness } from "../../support/worker/api/harness.ts";

export const [low = "", otherLow = ""] = namesIn(0);
export const [middle = ""] = namesIn(1);
export const [upper = ""] = namesIn(2);
export const [high = "", otherHigh = ""] = namesIn(3);
export const producer = { "Producer-Id": "p", "Producer-Epoch": "0", "Producer-Seq": "0" };
export const body = JSON.stringify({ records: [{ data: "once" }] });

export let nodes: ScriptedNodes;
/** The isolate that gets the requests of this file's functions. */
export let api: Harness;

/** Begins with one shard. Its logs `low` and `high` each have their name as a record. */
export async function beginScene(): Promise<void> {
  for (const level of ["error", "warn"] as const) vi.spyOn(console, level).mockReturnValue();
  nodes = runningNodes();
  api = newIsolate(nodes);
  for (const name of [low, high]) {
    await put(name);
    await api.appendRecords(name, { data: name });
  }
}

export const put = (name: string) => api.send("PUT", `/v1/logs/${name}`);

export const fork = (name: string, source: string) =>
  api.sendJson("PUT", `/v1/logs/${name}`, { fork: { source } });

/** The data of a log's records, as a new isolate reads them. */
export const dataOf = async (name: string) =>
  (await newIsolate(nodes).read(name)).json.records?.map(({ data }: { data: string }) => data);

export const members = "/v1/cluster/members";

/** Adds and removes members of the first shard. */
export async function change(add: number, remove: readonly number[] = []): Promise<void> {
  const body = { add: Array.from({ length: add }, () => ({ region: "eeur" })), remove };
  expect((await api.sendJson("POST", members, body)).status).toBe(202);
  nodes.cluster.pass(3_000);
}

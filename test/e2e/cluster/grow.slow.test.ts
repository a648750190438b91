import { once } from "node:events";
import { join } from "node:path";
import { WebSocket } from "undici";
import { expect, onTestFinished, test } from "vitest";
import { ISOLATE_HEADER, REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { createLog, readFrom, send } from "../../support/cluster/requests.ts";
import { writeUntil } from "./steady-writer.ts";

const cluster = useCluster({
  nodes: 1,
  entryPoint: join(import.meta.dirname, "worker/worker-copying.ts"),
  vars: { TIMBERLINE_DISTANT: "on", TIMBERLINE_SHARDS: "2" },
});

/** Both shards have orders, and the copies of `north` go to the other shard. */
const names = ["north", "south", "east"];
const grow = ["members", "set", "wnam,enam,weur"];
const polling = { interval: 200 };

const newIsolate = () => ({ headers: { [REGION_HEADER]: "enam", [ISOLATE_HEADER]: crypto.randomUUID() } });

async function dataOf(log: string): Promise<readonly string[]> {
  const data: string[] = [];
  for (;;) {
    const { records } = await readFrom(cluster.url, encodeURIComponent(log), `from=${data.length}`);
    if (records.length === 0) return data;
    data.push(...records.map((record) => record.data));
  }
}

async function tailOf(log: string): Promise<number> {
  const url = new URL(`/v1/logs/${encodeURIComponent(log)}`, cluster.url);
  return (await fetchUntilOk<{ tail: number }>(url, {})).tail;
}

/** Waits until an order that is appended from now on has its copy, in each log. */
async function untilProgress(): Promise<void> {
  const waits = names.map(async (name) => {
    const tail = await tailOf(`orders/${name}`);
    await expect.poll(() => tailOf(`copies/${name}`), polling).toBeGreaterThan(tail);
  });
  await Promise.all(waits);
}

test("one region grows to three under load, and then survives the loss of the first", async () => {
  const { url, distance } = cluster;
  const program = new Program(cluster.directory, { TIMBERLINE_URL: url, NO_COLOR: "1" });
  for (const name of names) await createLog(url, `orders%2F${name}`);
  expect((await program.run("doctor")).stdout).toMatch(/^ok +health .*Each shard has only one node/m);
  const load = new AbortController();
  onTestFinished(() => load.abort());
  const writers = Promise.all(names.map((name) => writeUntil(load.signal, url, `orders%2F${name}`)));
  await untilProgress();

  const interrupted = program.start(...grow);
  await interrupted.until("stderr", /has begun.*has begun/s);
  interrupted.child.kill("SIGKILL");
  expect(await program.run(...grow)).toMatchObject({ code: 0 });
  expect(await program.run(...grow)).toMatchObject({ code: 0, stdout: "" });
  const shrunk = await program.run("members", "set", "wnam");
  expect(shrunk).toMatchObject({ code: 2, stderr: expect.stringContaining("from 3 to 1") });

  // The Worker's variable still names only this region.
  for (const fault of ["hang", "fail"] as const) {
    await distance.fault("wnam", fault);
    await untilProgress();
    const log = `/v1/logs/after-${fault}`;
    // If the Worker has to repeat the command, its second attempt finds the log that the first has created.
    expect((await send(url, "PUT", log, newIsolate())).status).toBeOneOf([200, 201]);
    expect(await send(url, "GET", log, newIsolate())).toMatchObject({ status: 200 });
    const socket = new WebSocket(`${url.replace("http", "ws")}/v1/sessions`, newIsolate());
    const [event] = await Promise.race([once(socket, "message"), once(socket, "close")]);
    expect(event.type).toBe("message");
    socket.close();
    const shards = Array(2).fill({ configuration: { voters: [1, 2, 3] } });
    expect((await send(url, "GET", "/v1/cluster", newIsolate())).body).toMatchObject({ shards });
  }

  load.abort();
  for (const [at, length] of (await writers).entries()) {
    const acknowledged = Array.from({ length }, (_, seq) => `record ${seq}`);
    expect(await dataOf(`orders/${names[at]}`)).toEqual(acknowledged);
    await expect.poll(() => dataOf(`copies/${names[at]}`), polling).toEqual(acknowledged);
  }
});

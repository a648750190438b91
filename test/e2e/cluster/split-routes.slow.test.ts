import { fileURLToPath } from "node:url";
import { sign } from "hono/jwt";
import { beforeAll, expect, test } from "vitest";
import { type Cluster, Timberline } from "../../../src/client/index.ts";
import { reportedShards } from "../../../src/wording/members.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const vars = {
  TIMBERLINE_ADMIN_TOKEN: "an-administrator",
  TIMBERLINE_JWT_SECRET: "a secret of a good length, for tests",
};
const local = useCluster({
  entryPoint: fileURLToPath(new URL("../../support/workers/monitoring/worker.ts", import.meta.url)),
  vars: { ...vars, TIMBERLINE_ELECTION_TIMEOUT_MS: "4000", TIMBERLINE_HEARTBEAT_MS: "200" },
});
const names = Array.from({ length: 8 }, (_, at) => `log-${at}`);
let client: Timberline;
let cluster: Cluster;
let program: Program;

beforeAll(async () => {
  client = new Timberline({ url: local.url, token: vars.TIMBERLINE_ADMIN_TOKEN });
  cluster = client.cluster();
  program = new Program(local.directory, {
    TIMBERLINE_URL: local.url,
    TIMBERLINE_TOKEN: vars.TIMBERLINE_ADMIN_TOKEN,
  });
  for (const name of names) {
    await client.log(name).create();
    await client.log(name).append({ data: name });
  }
});

/** The status of an answer, and the name of its problem. `path` is below the shards of `main`. */
async function send(method: string, path: string, token = vars.TIMBERLINE_ADMIN_TOKEN): Promise<string> {
  const headers = { Authorization: `Bearer ${token}` };
  const response = await fetch(`${local.url}/v1/cluster/shards/${path}`, { method, headers });
  const { type = "" } = JSON.parse((await response.text()) || "{}");
  return `${response.status} ${type.split("/").at(-1)}`.trim();
}

const ids = async () => reportedShards(await cluster.status()).map(({ id }) => id);

async function split(shard: string): Promise<void> {
  const { into } = await cluster.split({ shard });
  const state = async () =>
    reportedShards(await cluster.status()).filter(({ id }) => id === shard || id === into);
  const settled = expect.toSatisfy(({ leader, split }) => leader !== null && split === undefined);
  await expect.poll(state, { interval: 200 }).toEqual([settled, settled]);
}

test("only an administrator of all logs may split or cancel, and only a shard that exists", async () => {
  const tokens = [
    { actions: ["read", "append"], prefix: "" },
    { actions: ["admin"], prefix: "acme/" },
  ];
  for (const claims of tokens) {
    const token = await sign(claims, vars.TIMBERLINE_JWT_SECRET, "HS256");
    expect(await send("POST", "0/splits", token)).toBe("403 forbidden");
    expect(await send("DELETE", "0/splits/8", token)).toBe("403 forbidden");
  }
  for (const id of ["80", "g", "C", "12345"]) {
    expect(await send("POST", `${id}/splits`)).toBe("400 invalid-request");
    expect(await send("DELETE", `0/splits/${id}`)).toBe("400 invalid-request");
  }
  expect(await send("POST", "8/splits")).toBe("404 not-found");
  expect(await send("DELETE", "0/splits/8")).toBe("409 conflict");
  expect(JSON.stringify(await cluster.status())).not.toMatch(/shard|split|overload/);
});

test("a split that waits for a node shows that, allows no second one, and can be cancelled", async () => {
  await fetch(`${local.url}/faults/3/down?shard=8`, { method: "POST" });
  expect(await cluster.split()).toEqual({ into: "8" });
  await expect
    .poll(async () => (await cluster.status()).split, { interval: 200 })
    .toMatchObject({ into: "8", step: "copying", waitsFor: [{ id: 3 }] });
  expect(await cluster.metrics()).toContain(
    'timberline_shard_split_step_seconds{cluster="main",shard="0",into="8",step="copying"} ',
  );
  expect(await send("POST", "0/splits")).toBe("409 conflict");
  expect(await program.run("shards", "cancel")).toMatchObject({
    code: 0,
    stdout: "The split is cancelled, and shard 0 keeps all its logs.\n",
  });
  expect(await send("DELETE", "0/splits/8")).toBe("204");
  expect(JSON.stringify(await cluster.status())).not.toMatch(/shard|split/);
});

test("the next split takes another id, and the status and the bootstrap go on working", async () => {
  expect(await program.run("shards", "split")).toMatchObject({
    code: 0,
    stdout: expect.stringMatching(/the new shard 8001 .* 2 shards now/),
  });
  expect(await ids()).toEqual(["0", "8001"]);
  expect((await fetch(`${local.url}/readyz`)).status).toBe(200);
  expect(await cluster.metrics()).toContain('timberline_shards{cluster="main"} 2\n');
  expect(await send("DELETE", "0/splits/8001")).toBe("409 conflict");
});

test("a new shard that has had no request yet splits too, and its members can be changed", async () => {
  await split("8001");
  const { added } = await cluster.changeMembers({ add: [{ region: "oc" }], remove: [3] }, { shard: "c" });
  await expect
    .poll(async () => (await cluster.status({ shard: "c" })).configuration, { interval: 200 })
    .toMatchObject({ state: "stable", voters: [1, 2, ...added] });
});

test("a shard gets no smaller than a sixteenth, and each log still has its record", async () => {
  for (const _ of [4, 2, 1]) await split("0");
  await expect(cluster.split()).rejects.toMatchObject({
    problem: { kind: "conflict", detail: expect.stringContaining("at most 16") },
  });
  expect(await ids()).toEqual(["0", "1", "2", "4", "8001", "c"]);
  for (const name of names)
    expect(await client.log(name).append({ data: "more" })).toMatchObject({ start: 1 });
});

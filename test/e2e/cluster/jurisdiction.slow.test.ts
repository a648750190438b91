import { fileURLToPath } from "node:url";
import { describe, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { bootstrapIdentity } from "../../../src/raft/configuration.ts";
import { reportedShards } from "../../../src/wording/members.ts";
import { Program } from "../../support/cli/program.ts";
import { databaseText } from "../../support/cluster/database-files.ts";
import { type LocalCluster, useCluster } from "../../support/cluster/local-cluster.ts";

const entryPoint = fileURLToPath(new URL("worker/worker.ts", import.meta.url));
const timing = { TIMBERLINE_ELECTION_TIMEOUT_MS: "4000", TIMBERLINE_HEARTBEAT_MS: "400" };

/** The variables of a deployment. */
const anywhere = { TIMBERLINE_JURISDICTION: "", TIMBERLINE_REGIONS: "weur,eeur,weur" };
const eu = { TIMBERLINE_JURISDICTION: "eu", TIMBERLINE_REGIONS: "weur,eeur,weur" };
const us = { TIMBERLINE_JURISDICTION: "us", TIMBERLINE_REGIONS: "wnam,enam,enam" };

/** Every name and record of these tests has this text. */
const secret = "patient";

/**
 * The status of an answer, and its `detail`. The Worker has these variables for this request, and with
 * `isNew` no memory.
 */
async function send({ url }: LocalCluster, vars: object, route: string, json?: object): Promise<string> {
  const [method = "", path = ""] = route.split(" ");
  const headers = { "Test-Variables": JSON.stringify(vars), "Content-Type": "application/json" };
  const response = await fetch(url + path, { method, headers, body: json ? JSON.stringify(json) : null });
  const { detail = "" } = JSON.parse((await response.text()) || "{}");
  return `${response.status} ${detail}`.trim();
}

/** Requests of each kind, for logs of all shards. */
const requests: readonly (readonly [string, object?])[] = [
  ["GET /readyz"],
  ["GET /v1/cluster"],
  ["GET /metrics"],
  ["GET /v1/logs"],
  [`PUT /v1/stream/${secret}`],
  ...[0, 1, 2, 3, 4, 5].map((n) => [`PUT /v1/logs/${secret}-${n}`] as const),
  [`POST /v1/logs/${secret}-0/records`, { records: [{ data: secret }] }],
];

async function expectRefusals(local: LocalCluster, vars: object, reason: string): Promise<void> {
  for (const [route, json] of requests)
    await expect
      .poll(() => send(local, vars, route, json), { message: route })
      .toMatch(RegExp(`^500 .*${reason}`));
}

describe("a Worker with a jurisdiction", () => {
  const objects = new Map<string, { readonly name: string; readonly jurisdiction: string }>();
  const onLog = ({ message }: { readonly message: string }): void => {
    if (!message.startsWith("object ")) return;
    const { id, ...object } = JSON.parse(message.slice("object ".length));
    objects.set(id, object);
  };
  const local = useCluster({ entryPoint, onLog, vars: { ...eu, ...timing, TIMBERLINE_SHARDS: "2" } });
  const reason = 'Set TIMBERLINE_JURISDICTION = "eu" again';
  const client = () => new Timberline({ url: local.url });
  const namesIn = (where: string) =>
    [...objects.values()].flatMap(({ name, jurisdiction }) => (jurisdiction === where ? [name] : [])).sort();

  /** The jurisdictions of the objects whose files have the secret. */
  function locationsOfSecret(): readonly string[] {
    const has = (id: string) => databaseText(local.directory, id).includes(secret);
    return [...new Set([...objects].flatMap(([id, { jurisdiction }]) => (has(id) ? [jurisdiction] : [])))];
  }

  test("makes all nodes and runners there, also for a split and a new member", async () => {
    await client().log(secret).create();
    await client().log(secret).append({ data: secret });
    await client()
      .cluster()
      .changeMembers({ add: [{ region: "eeur" }], remove: [3] }, { shard: "8" });
    await client().cluster().split();
    const state = async () =>
      reportedShards(await client().cluster().status()).map(
        (shard) => shard.leader !== null && shard.split === undefined,
      );
    await expect.poll(state, { interval: 200 }).toEqual([true, true, true]);

    const made = [expect.stringMatching(/^runner main/), "node main~4/1", "node main~8/4"];
    await expect.poll(() => namesIn("eu")).toEqual(expect.arrayContaining(made));
    expect(namesIn("")).toEqual(["node main/0", "node main/1", "node main/2", "node main/3"]);
    expect(locationsOfSecret()).toEqual(["eu"]);
  });

  test("shows it in the status, and the doctor accepts two nodes in a region", async () => {
    expect(await client().cluster().status()).toMatchObject({ name: "main", jurisdiction: "eu" });
    const program = new Program(local.directory, { TIMBERLINE_URL: local.url });
    expect((await program.run("status")).stdout).toMatch(/^main {2}jurisdiction eu {2}3 shards/);
    expect((await program.run("doctor")).stdout).toMatch(
      /^ok +regions +weur, eeur: in the jurisdiction eu\.$/m,
    );
  });

  test("refuses regions outside of it, and a jurisdiction that it does not know", async () => {
    const outside = 'names "enam", which is outside the jurisdiction eu. Use only weur and eeur;';
    const before = objects.size;
    expect(await send(local, {}, "POST /v1/cluster/members", { add: [{ region: "enam" }] })).toContain(
      `400 The body ${outside}`,
    );
    expect(await send(local, { TIMBERLINE_REGIONS: "weur,enam,wnam" }, "GET /v1/logs")).toContain(
      `500 TIMBERLINE_REGIONS ${outside}`,
    );
    expect(await send(local, { TIMBERLINE_JURISDICTION: "EU" }, "GET /v1/logs")).toContain(
      '500 TIMBERLINE_JURISDICTION is "EU"',
    );
    expect(objects.size).toBe(before);
  });

  test("refuses to serve with another one or with none, and stores nothing outside", async () => {
    for (const vars of [anywhere, us]) await expectRefusals(local, vars, reason);
    expect(locationsOfSecret()).toEqual(["eu"]);
    expect([...namesIn(""), ...namesIn("us")].join()).not.toContain(secret);
    expect((await client().log(secret).page()).records).toMatchObject([{ data: secret }]);
  });

  test("wins against a bootstrap that has not seen the pin", async () => {
    const body = JSON.stringify(bootstrapIdentity("main", 1, ["weur"]));
    const prepared = await fetch(`${local.url}/outside/1/prepare`, { method: "POST", body });
    expect(await prepared.json()).toBe(false);
  });

  test("refuses in a new isolate too, even if the first pin is lost", async () => {
    await fetch(`${local.url}/outside/1/lose`);
    for (const vars of [anywhere, us]) await expectRefusals(local, { ...vars, isNew: true }, reason);
    expect(locationsOfSecret()).toEqual(["eu"]);
    expect(await send(local, eu, `GET /v1/logs/${secret}`)).toBe("200");
  });

  test("purges an earlier cluster only in its jurisdiction, and its pins too", async () => {
    const old = { TIMBERLINE_CLUSTER: "old", TIMBERLINE_SHARDS: "1", isNew: true };
    const purge = (vars: object) =>
      send(local, vars, "POST /v1/cluster/purge?timeout_ms=60000", { name: "old" });
    expect(await send(local, old, "GET /v1/logs")).toBe("200");
    expect(await purge({ ...anywhere, isNew: true })).toContain(reason);
    expect(await purge(eu)).toBe("200");
    expect(await send(local, { ...old, ...anywhere }, "GET /v1/cluster")).toContain("not bootstrapped");
  });
});

describe("a Worker without a jurisdiction", () => {
  const local = useCluster({ entryPoint, onLog: () => {}, vars: { ...anywhere, ...timing } });
  const reason = "created without a jurisdiction. Remove TIMBERLINE_JURISDICTION";

  test("shows none, and refuses to serve with one, even if its first node is lost", async () => {
    expect(await new Timberline({ url: local.url }).cluster().status()).not.toHaveProperty("jurisdiction");
    await expectRefusals(local, { ...eu, isNew: true }, reason);
    await fetch(`${local.url}/outside/1/lose`);
    expect(await send(local, eu, "GET /v1/logs")).toContain(reason);
    expect(await send(local, anywhere, "GET /v1/cluster")).toBe("200");
  });

  test("refuses even if all of its first nodes are lost, because later members may serve", async () => {
    for (const id of [1, 2, 3]) await fetch(`${local.url}/outside/${id}/lose`);
    await expect.poll(() => send(local, eu, "GET /v1/logs")).toContain(reason);
    await expect.poll(() => send(local, anywhere, "GET /v1/cluster")).toBe("200");
  });
});

describe("a runtime without jurisdictions", () => {
  const local = useCluster({
    strict: false,
    nodes: 1,
    vars: { TIMBERLINE_JURISDICTION: "eu", TIMBERLINE_REGIONS: "weur" },
  });

  test("runs a local cluster that has the variable", async () => {
    expect(await send(local, {}, "PUT /v1/logs/a")).toBe("201");
  });
});

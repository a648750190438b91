import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { keepAll } from "../../../src/log/state.ts";
import { checkVariables } from "../../../src/protocol/platform/variables.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const rules = { "": { bytes: 9_000 }, "a/": { records: 2 }, "a/all/": {}, "in/": { records: 1 } };
const cluster = useCluster({
  nodes: 1,
  entryPoint: `${import.meta.dirname}/worker/worker-emitting.ts`,
  vars: { TIMBERLINE_RETENTION: JSON.stringify(rules), TIMBERLINE_SHARDS: "2" },
});
const client = () => new Timberline({ url: cluster.url });
const log = (name: string) => client().log(name);
const retentionOf = async (name: string) => (await log(name).describe()).retention;

async function run(...args: readonly string[]): Promise<void> {
  expect(await new Program(cluster.directory, { TIMBERLINE_URL: cluster.url }).run(...args)).toMatchObject({
    code: 0,
  });
}

const creators: Record<string, (name: string) => Promise<unknown>> = {
  append: (name) => log(name).append({ json: 1 }),
  create: (name) => log(name).create({ archive: { afterBytes: 1 } }),
  stream: (name) => fetch(`${cluster.url}/v1/stream/${name}`, { method: "PUT" }),
  ingest: (name) =>
    fetch(`${cluster.url}/v1/logs/${encodeURIComponent(name)}/ingest`, { method: "POST", body: "x" }),
  session: (name) => log(name).producer().append({ json: 1 }, { close: true }),
  async emit(name) {
    await client().handler("relay").call("in/called", { json: name });
    await client().handlersIdle();
    expect(await retentionOf("in/called")).toEqual({ ...keepAll, records: 1 });
  },
};

test.each(Object.entries(creators))(
  "a log from %s gets the retention of its longest prefix",
  async (way, create) => {
    for (const prefix of ["", "a/", "a/all/"] as const)
      for (const name of [1, 2].map((nth) => `${prefix}${way}${nth}`)) {
        await create(name);
        expect(await retentionOf(name)).toEqual({ ...keepAll, ...rules[prefix] });
      }
  },
);

test("the retention is applied, but waits for handlers", async () => {
  const three = Array(3).fill({ json: "out" });
  await client().handler("relay").pause();
  for (const name of ["in/held", "a/trimmed"]) await log(name).append(three);
  expect((await log("a/trimmed").page({ limit: 1 })).records).toMatchObject([{ seq: 1 }]);
  expect((await log("in/held").page({ limit: 1 })).records).toMatchObject([{ seq: 0 }]);
  await client().handler("relay").resume();
});

test("a log with a retention of its own keeps it, and so do its fork, import and restore", async () => {
  const [lines, backup] = [`${cluster.directory}/own.ndjson`, `${cluster.directory}/own.bin`];
  await log("a/own").create({ retention: {} });
  await log("a/own").append({ json: 1 });
  await log("a/own").create({ archive: {} });
  await log("a/own").fork("a/fork");
  await run("export", "a/own", "-o", lines);
  await run("import", "a/import", lines);
  await run("backup", backup);
  await run("restore", backup, "--log", "a/own", "--as", "a/restore");
  for (const name of ["own", "fork", "import", "restore"])
    expect(await retentionOf(`a/${name}`)).toEqual(keepAll);
});

test("a flag of the command line changes only its own limit, but PUT replaces them all", async () => {
  await run("logs", "create", "a/flags", "--keep-for", "1h");
  await run("logs", "create", "a/flags", "--keep-bytes", "5");
  expect(await retentionOf("a/flags")).toEqual({ ageMs: 3_600_000, bytes: 5, records: null });
  expect((await log("a/flags").create({ retention: { records: 7 } })).retention).toEqual({
    ...keepAll,
    records: 7,
  });
});

test.each([
  "a/=7d",
  "[]",
  '{"a":7}',
  '{"a":null}',
  '{"a/*":{}}',
  '{"_":{}}',
  '{"a":{"ageMs":1}}',
  '{"a":{"bytes":0}}',
  '{"a":{"records":"1"}}',
  {},
])("the value %j is misconfigured", (TIMBERLINE_RETENTION) => {
  expect(() => checkVariables({ TIMBERLINE_RETENTION } as object)).toThrow(
    expect.objectContaining({ kind: "misconfigured" }),
  );
});

/** A valid name means the same log in every interface. */

import fc from "fast-check";
import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { z } from "zod";
import { defineLog, Timberline } from "../../../src/client/index.ts";
import { defineHandler } from "../../../src/handlers/runner/definition.ts";
import { isLogName } from "../../../src/protocol/http/log-name.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const [token, secret] = ["an-admin-token", "s".repeat(32)];
const vars = { TIMBERLINE_ADMIN_TOKEN: token, TIMBERLINE_JWT_SECRET: secret, TIMBERLINE_SHARDS: "2" };
const cluster = useCluster({
  nodes: 1,
  vars: { ...vars, TIMBERLINE_ARCHIVE_AFTER_BYTES: "1", TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "100000" },
});
const restored = useCluster({ nodes: 1, vars: { ...vars, TIMBERLINE_CLUSTER: "restored" } });

const parts = fc.oneof(
  fc.string({ unit: fc.constantFrom(..."aZ0_-.@|+=~:"), maxLength: 4 }),
  fc.constantFrom(".", "..", "...", "__ds", "__dsx", "__proto__", ".updates", "_tenants", "a b", "é", "%2e"),
);
const texts = fc.array(parts, { minLength: 1, maxLength: 3 }).map((all) => all.join("/"));

/** The rule as the docs state it. */
const isValid = (name: string): boolean =>
  !name.startsWith("_") &&
  name.split("/").every((part) => !["", ".", "..", "__ds"].includes(part) && !/^[~:]|[ é%]/.test(part));

function accepts(define: () => unknown): boolean {
  try {
    return define() !== null;
  } catch {
    return false;
  }
}

test("the server, a definition and a handler's pattern agree with the docs", () => {
  const property = fc.property(texts, (name) => {
    expect(isLogName(name)).toBe(isValid(name));
    expect(accepts(() => defineHandler("h", { logs: `${name}/*` }, { form: "record", run() {} }))).toBe(
      isValid(name),
    );
    const isFamily = /(^|\/):/.test(name);
    if (!isFamily) expect(accepts(() => defineLog(name, z.string()))).toBe(isValid(name));
  });
  fc.assert(property, { numRuns: 2_000 });
});

const dataOf = (client: Timberline, name: string) =>
  Array.fromAsync(client.log(name).read({ allowMissing: true }), ({ data }) => data?.trimEnd());

/** Writes the name into its log four times, with a token for only that prefix. */
async function useEverywhere(name: string): Promise<void> {
  const { url } = cluster;
  const own = await sign({ actions: ["read", "append", "admin"], prefix: name }, secret, "HS256");
  const client = new Timberline({ url, token: own });
  const log = client.log(name);
  const headers = { Authorization: `Bearer ${own}`, "Content-Type": "text/plain" };
  expect(await dataOf(client, name)).toEqual([]);

  const created = await fetch(`${url}/v1/stream/${name}`, { method: "PUT", headers, body: name });
  expect(await (await fetch(created.headers.get("Location") ?? "", { headers })).text()).toBe(name);
  await fetch(`${url}/v1/logs/${encodeURIComponent(name)}/ingest`, { method: "POST", headers, body: name });
  // This fills a segment of the archive.
  await log.append({ data: name.padEnd(110_000) });
  const producer = log.producer();
  await producer.append({ data: name });
  await producer.close();
  expect(await Array.fromAsync(log.consume("c", { follow: false }))).toHaveLength(4);
  expect((await client.logsPage({ prefix: name, limit: 1 })).logs).toMatchObject([{ name }]);
  await expect.poll(async () => (await log.describe()).archived).toBeGreaterThan(0);
}

test("generated names work with tokens, both APIs, sessions, the archive, backups and erasure", async () => {
  const usual = ["cart/_1StGXR8", "-1StGXR8/x", ".a/.updates", "+49/auth0|a+b@c.d=", "@a/="];
  const names = [...new Set([...usual, ...fc.sample(texts.filter(isValid), 15)])].sort();
  await Promise.all(names.map(useEverywhere));

  const file = `${cluster.directory}/names.bin`;
  const program = new Program(cluster.directory, { TIMBERLINE_URL: cluster.url, TIMBERLINE_TOKEN: token });
  expect((await program.run("read", "--", "-1StGXR8/x")).stdout).toContain("-1StGXR8/x");
  expect(await program.run("backup", file)).toMatchObject({ code: 0 });
  expect(await program.run("restore", file, "--url", restored.url)).toMatchObject({ code: 0 });
  for (const { url } of [cluster, restored])
    for (const name of names)
      expect(await dataOf(new Timberline({ url, token }), name)).toEqual(Array(4).fill(name));

  const client = new Timberline({ url: restored.url, token });
  const prefixes = ["-1StGXR8/", ".a/", "+49/", "@a/"];
  await Promise.all(prefixes.map((prefix) => client.erase({ prefix })));
  const left = names.filter((name) => !prefixes.some((prefix) => name.startsWith(prefix)));
  expect(await Array.fromAsync(client.logs(), ({ name }) => name)).toEqual(left);
});

import { once } from "node:events";
import { join } from "node:path";
import { SignJWT } from "jose";
import { beforeAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const vars = { TIMBERLINE_ADMIN_TOKEN: "admin", TIMBERLINE_JWT_SECRET: "s".repeat(32) };
const cluster = useCluster({
  vars,
  entryPoint: join(import.meta.dirname, "../../support/workers/browser/auction.ts"),
});
let program: Program;
let admin: Timberline;
beforeAll(() => {
  program = new Program(cluster.directory, {
    TIMBERLINE_URL: cluster.url,
    TIMBERLINE_TOKEN: vars.TIMBERLINE_ADMIN_TOKEN,
    ...vars,
  });
  admin = new Timberline({ url: cluster.url, token: vars.TIMBERLINE_ADMIN_TOKEN });
});

async function run(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await program.run(...args);
  expect(code, stderr).toBe(0);
  return stdout.trim();
}

const tokenOf = (prefix: string, limits?: object): Promise<string> =>
  new SignJWT({ actions: ["read", "append", "admin"], prefix, limits })
    .setProtectedHeader({ alg: "HS256" })
    .sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET));

const clientOf = (token: string): Timberline => new Timberline({ url: cluster.url, token });
const problem = (kind: string) => ({ problem: { kind } });

async function sessionOf(token: string): Promise<WebSocket> {
  const protocols = ["timberline.v1", `timberline.bearer.${Buffer.from(token).toString("base64url")}`];
  const socket = new WebSocket(`${cluster.url.replace("http", "ws")}/v1/sessions`, protocols);
  await once(socket, "message");
  return socket;
}

test("`logs create` works without `read`, but does not pretend to check an existing log", async () => {
  const TIMBERLINE_TOKEN = await run("token", "create", "create", "--prefix", "blind/");
  const blind = new Program(cluster.directory, { TIMBERLINE_URL: cluster.url, TIMBERLINE_TOKEN });
  const create = (...args: readonly string[]) => blind.run("logs", "create", "blind/a", ...args);
  expect([(await create()).code, (await create()).code]).toEqual([0, 0]);
  expect(await create("--keep-for", "1d")).toMatchObject({
    code: 2,
    stderr: expect.stringContaining('"read"'),
  });
});

test("the limits in a token hold over HTTP, in Durable Streams and in a session", async () => {
  const token = await run("token", "create", "append", "admin", "--prefix", "t/", "--max-bytes", "1500");
  const data = "x".repeat(1_000);
  const headers = { Authorization: `Bearer ${token}`, "Content-Type": "text/plain" };
  await clientOf(token).log("t/1").create();
  await expect(clientOf(token).log("t/1").append({ data })).rejects.toMatchObject(problem("quota-exceeded"));
  const stream = await fetch(`${cluster.url}/v1/stream/t/2`, { method: "PUT", headers });
  expect([stream.status, await stream.text()]).toEqual([403, expect.stringContaining("storage limit")]);
  const socket = await sessionOf(token);
  socket.send(JSON.stringify({ kind: "append", id: 1, log: "t/1", records: [{ data }] }));
  expect((await once(socket, "message"))[0].data).toContain("quota-exceeded");
  socket.close();
});

test("a token with a mistyped limit is refused", async () => {
  await expect(clientOf(await tokenOf("t/", { byte: 1 })).logsPage()).rejects.toThrow("The claim `limits`");
});

test("a client that appends faster than its limit waits, and loses nothing", async () => {
  const log = clientOf(await tokenOf("r/", { appends_per_second: 2 })).log("r/1");
  for (const data of ["0", "1", "2", "3"]) await log.append({ data });
  const { records } = await log.page();
  expect(records.map(({ seq }) => seq)).toEqual([0, 1, 2, 3]);
  expect((records[3]?.timestamp ?? 0) - (records[0]?.timestamp ?? 0)).toBeGreaterThan(500);
});

test("an administrator limits a tenant, sees what it uses, and gets the limits back from a backup", async () => {
  // Keys of consumers begin like this prefix.
  await run("tenants", "limit", "c:", "--max-logs", "1", "--max-bytes", "5");
  expect(await run("tenants", "limit", "c:", "--max-bytes", "none")).toBe("The limits of c: are now: 1 log.");
  const tenant = clientOf(await tokenOf("c:"));
  await tenant.log("c:1").create();
  await expect(tenant.log("c:2").create()).rejects.toMatchObject(problem("quota-exceeded"));
  expect(await tenant.cluster().tenant("c:")).toMatchObject({ logs: 1, bytes: 1_024, activity: null });
  expect(await run("tenants", "ls")).toMatch(/^c: +1 of 1 /m);
  await tenant.log("c:1").describe();
  const metrics = await fetch(`${cluster.url}/metrics?tenants=c:`, {
    headers: { Authorization: "Bearer admin" },
  });
  const text = await metrics.text();
  expect(text).toContain('timberline_tenant_usage{cluster="main",tenant="c:",resource="logs"} 1');
  expect(text).toMatch(/tenant_work_seconds_total\{.*tenant="c:"\} 0\.\d/);
  const file = join(cluster.directory, "tenants.backup");
  await run("backup", file);
  await using again = await startTimberline({ nodes: 1 });
  await run("restore", file, "--url", again.url);
  const restored = await new Timberline({ url: again.url }).cluster().tenant("c:");
  expect(restored).toMatchObject({ limits: { logs: 1 }, logs: 1 });
});

test("a tenant can't change its limits, and sees no other tenant", async () => {
  const own = clientOf(await tokenOf("own/")).cluster();
  for (const ask of [() => own.limit("own/", {}), () => own.tenant("own"), () => own.tenants().next()])
    await expect(ask()).rejects.toMatchObject(problem("forbidden"));
});

test("the list has every tenant with limits once, over several pages", async () => {
  const prefixes = Array.from({ length: 25 }, (_, at) => `p/${10 + at}/`);
  await Promise.all(prefixes.map((prefix) => admin.cluster().limit(prefix, { logs: 1 })));
  await admin.cluster().limit("p/10/", {});
  const listed: string[] = [];
  for await (const { prefix } of admin.cluster().tenants()) if (prefix.startsWith("p/")) listed.push(prefix);
  expect(listed).toEqual(prefixes.slice(1));
});

test("a log that has only a snapshot left is not made public without a yes", async () => {
  const log = admin.log("cart");
  await log.create();
  await log.append({ json: 1 });
  await log.saveSnapshot(1, { json: 1 }, { trim: true });
  expect((await program.run("logs", "create", "cart", "--public")).stderr).toContain("--yes");
  expect(await log.describe()).toMatchObject({ public: false });
});

test("anonymous readers follow a public log through the cache, and its nodes serve them as one", async () => {
  expect(await run("logs", "create", "news", "--public")).toContain("everybody can read");
  const [crowd, polls] = [50, new Set<string>()];
  const anonymous = new Timberline({
    url: cluster.url,
    fetch: (url, init) => {
      polls.add(new URL(url).search);
      return fetch(url, init);
    },
  });
  const news = admin.log("news");
  await news.append({ data: "first" });
  const readers = Array.from({ length: crowd }, () =>
    anonymous.log("news").tail({ from: 0 })[Symbol.asyncIterator](),
  );
  const next = () => Promise.all(readers.map(async (reader) => (await reader.next()).value?.data));
  expect(new Set(await next())).toEqual(new Set(["first"]));
  const command = new Program(join(cluster.directory, "anonymous"), { TIMBERLINE_URL: cluster.url });
  const following = command.start("tail", "-f", "news");
  await following.until("stdout", /first/);
  const workMs = async (): Promise<number> => {
    const metrics = await fetch(`${cluster.url}/metrics`, { headers: { Authorization: "Bearer admin" } });
    const lines = (await metrics.text()).matchAll(/tenant_work_seconds_total.*"\(public\)".* (\S+)$/gm);
    return Array.from(lines, ([, seconds]) => 1_000 * Number(seconds)).reduce((sum, ms) => sum + ms, 0);
  };
  const before = await workMs();
  await cluster.platform.beginDay();
  const second = next();
  await expect
    .poll(async () => (await cluster.platform.usage()).workerRequests)
    .toBeGreaterThanOrEqual(2 * crowd);
  await news.append({ data: "second" }, { close: true });
  expect(new Set(await second)).toEqual(new Set(["second"]));
  // Each request at a node counts as a millisecond, and each poll would make at least two.
  const after = await workMs();
  expect(after).toBeGreaterThan(0);
  expect(after - before).toBeLessThan(crowd);
  expect([...polls]).toEqual([
    "?from=0&max_bytes=65536",
    expect.stringMatching(/^\?from=1%40\d+&max_bytes=65536&wait=30000&consistency=cached$/),
  ]);
  expect(await following.ended).toMatchObject({ code: 0, stdout: expect.stringContaining("second") });
  await news.create({ public: false });
  const status = async () => (await fetch(`${cluster.url}/v1/logs/news/records?from=0`)).status;
  await expect.poll(status).toBe(401);
});

test("a user who exceeds the rate in their token is listed, and their name can't forge a row", async () => {
  await admin.log("lots/vase").create();
  const rate = ["--burst-calls", "1", "--calls-per-second", "0.001"];
  const token = await run("token", "create", "call", "--prefix", "lots/", "--subject", "eve\nanna", ...rate);
  const bid = () => clientOf(token).handler("auction").call("lots/vase", { json: 1 });
  await bid();
  await expect(bid()).rejects.toMatchObject(problem("too-many-requests"));
  expect(await run("tenants", "get", "lots/")).toMatch(/^refused user .*\n"eve\S+anna" +lots\/ +\d+ /m);
});

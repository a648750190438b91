// Every connection of the CLI uses the environment's proxy, except to this machine and to hosts in NO_PROXY.
import { once } from "node:events";
import { mkdtempSync, rmSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { pipeline } from "node:stream";
import { afterAll, beforeAll, beforeEach, expect, test } from "vitest";
import { Program, type Run } from "../../support/cli/program.ts";

const folder = mkdtempSync(join(tmpdir(), "timberline-proxy-"));
/** Only the proxy knows this name. */
const REMOTE = "http://cluster.invalid";
let local = "";
let proxyHost = "";
let dev: Run;
let tunnels: string[] = [];

const proxy = createServer().on("connect", ({ url = "", headers }, socket) => {
  tunnels.push(url);
  socket.on("error", () => undefined);
  if (url === "dropped.invalid:443") return socket.destroy();
  if (headers["proxy-authorization"] !== `Basic ${btoa("ada:secret")}` || url !== "cluster.invalid:80")
    return socket.end("HTTP/1.1 403 Forbidden\r\n\r\n");
  socket.write("HTTP/1.1 200 OK\r\n\r\n");
  return pipeline(socket, connect(Number(new URL(local).port), "127.0.0.1"), socket, () => undefined);
});

const proxyUrl = (): string => `http://ada:secret@${proxyHost}`;

/** The program with only these proxy settings. */
function behind(variables: Readonly<Record<string, string>>): Program {
  const names = ["http_proxy", "https_proxy", "no_proxy"].flatMap((name) => [name, name.toUpperCase()]);
  const unset = Object.fromEntries(names.map((name) => [name, ""]));
  const token = "a".repeat(64);
  return new Program(folder, {
    ...unset,
    TIMBERLINE_TOKEN: token,
    TIMBERLINE_ADMIN_TOKEN: token,
    ...variables,
  });
}

beforeAll(async () => {
  await once(proxy.listen(0, "127.0.0.1"), "listening");
  proxyHost = `127.0.0.1:${(proxy.address() as AddressInfo).port}`;
  const options = ["--port=0", "--nodes=1", "--var=TIMBERLINE_ADMIN_TOKEN", "--data", join(folder, "data")];
  dev = behind({ HTTP_PROXY: proxyUrl(), HTTPS_PROXY: proxyUrl() }).start("dev", ...options);
  await dev.until("stdout", /Ready/);
  [local] = await dev.until("stdout", /http:\/\/127\.0\.0\.1:\d+/);
});

beforeEach(() => {
  tunnels = [];
});

afterAll(async () => {
  dev.child.kill();
  await dev.ended;
  proxy.close();
  rmSync(folder, { recursive: true });
});

test("requests, downloads and sockets go through the proxy", async () => {
  const program = behind({ HTTP_PROXY: proxyUrl(), TIMBERLINE_URL: REMOTE });
  expect(await program.pipe("1\n", "append", "a")).toMatchObject({ code: 0 });
  expect(await program.run("read", "a")).toMatchObject({ code: 0, stdout: "1\n" });
  expect(await program.run("backup", join(folder, "backup"))).toMatchObject({ code: 0 });
  expect((await program.run("doctor")).stdout).toContain("A WebSocket reaches the cluster.");
});

test.each([
  ["HTTPS_PROXY", "http://", "refused.invalid"],
  ["https_proxy", "", "dropped.invalid"],
])("a failure of %s=%s… names the proxy, and leaves no write in doubt", async (name, scheme, host) => {
  const program = behind({ [name]: `${scheme}ada:secret@${proxyHost}` });
  const { code, stderr } = await program.run("logs", "close", "a", "--yes", "--url", `https://${host}`);
  expect({ code, tunnels }).toEqual({ code: 1, tunnels: [`${host}:443`] });
  expect(stderr).toMatch(RegExp(`the proxy http://${proxyHost} .*Nothing was sent`));
  expect(stderr).not.toContain("secret");
});

test("this machine and the hosts in NO_PROXY are reached directly", async () => {
  const program = behind({ HTTP_PROXY: proxyUrl(), NO_PROXY: "other.test, .invalid" });
  for (const url of [local, local.replace("127.0.0.1", "localhost")])
    expect((await program.run("doctor", "--url", url)).stdout).toContain("A WebSocket reaches the cluster.");
  expect((await program.run("logs", "ls", "--url", REMOTE)).stderr).toContain("getaddrinfo");
  expect(tunnels).toEqual([]);
});

test("an unusable setting only stops the requests that need it", async () => {
  const program = behind({ HTTP_PROXY: "ftp://ada:secret@proxy.invalid" });
  expect(await program.run("logs", "ls", "--url", local)).toMatchObject({ code: 0 });
  expect(await program.run("logs", "ls", "--url", REMOTE)).toMatchObject({
    code: 1,
    stderr: expect.stringContaining("HTTP_PROXY and HTTPS_PROXY must be"),
  });
});

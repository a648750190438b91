import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { sign } from "hono/jwt";
import { describe, expect, it, vi } from "vitest";
import type { TokenSource } from "../../src/client/options.ts";
import { Timberline } from "../../src/client/timberline.ts";
import { JWT_SECRET, securedFor } from "../browser/admin.ts";
import { useCluster } from "../cluster/local-cluster.ts";
import { CuttingProxy } from "./cutting-proxy.ts";
import { tailsEnd, tailWhileLeadersCrash } from "./scenarios/tails.ts";

const cluster = useCluster();

describe.each(["websocket", "events", "poll"] as const)("a tail by %s", (via) => {
  it("sees each record once and in order while leaders crash", () =>
    tailWhileLeadersCrash({ via })({ url: cluster.url }));

  it("sees each record once and in order while connections are cut anywhere", async () => {
    // Short pauses between attempts.
    const random = vi.spyOn(Math, "random").mockReturnValue(0.02);
    const proxy = new CuttingProxy(cluster.url);
    const writer = new Timberline({ url: cluster.url }).log(`cut-${via}`);
    const reader = new Timberline({ url: await proxy.start() }).log(`cut-${via}`);
    await writer.create();
    const seen = Array.fromAsync(reader.tail({ from: 0, via }));
    let count = 0;
    for (; proxy.cuts < 15; count++) {
      const filler = randomBytes(2_500).toString("hex");
      await writer.append({ json: count, headers: { filler } });
    }
    await writer.close();
    expect((await seen).map(({ json }) => json)).toEqual(Array.from({ length: count }, (_, i) => i));
    proxy.stop();
    random.mockRestore();
  });

  it("ends with its log, or its reader", () => tailsEnd({ via })({ url: cluster.url }));
});

describe("a tail whose tokens expire", () => {
  const secured = useCluster(securedFor());

  it.concurrent.each(["websocket", "events"] as const)("goes on with new ones, by %s", async (via) => {
    /** When each token was given, ms. */
    const givenAt: number[] = [];
    const shortLived = (): Promise<string> => {
      givenAt.push(Date.now());
      const exp = Math.floor(Date.now() / 1_000) + 4;
      return sign({ actions: ["read"], prefix: via, exp }, JWT_SECRET, "HS256");
    };
    const writer = await sign({ actions: ["append", "admin"], prefix: via }, JWT_SECRET, "HS256");
    const logFor = (token: TokenSource) => new Timberline({ url: secured.url, token }).log(via);
    const writing = logFor(writer);
    await writing.create();
    const seen = Array.fromAsync(logFor(shortLived).tail({ from: 0, via }));
    let count = 0;
    const isRenewed = (): boolean => (givenAt.at(-1) ?? 0) - (givenAt[0] ?? 0) > 4_000;
    for (; !isRenewed(); count++) await Promise.all([writing.append({ json: count }), setTimeout(20)]);
    await writing.close();
    expect((await seen).map(({ json }) => json)).toEqual(Array.from({ length: count }, (_, i) => i));
  });
});

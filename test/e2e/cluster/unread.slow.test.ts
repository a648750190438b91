import { request } from "node:http";
import type { Socket } from "node:net";
import { SignJWT } from "jose";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const vars = {
  TIMBERLINE_ADMIN_TOKEN: "admin",
  TIMBERLINE_JWT_SECRET: "s".repeat(32),
  TIMBERLINE_TENANT_QUOTA: "1",
};
const cluster = useCluster({ nodes: 1, vars });

/** JSON makes 6 MB of it, more than the buffers of a connection take. */
const data = "\u0001".repeat(1_000_000);

/** A masked close frame without a code (RFC 6455 §5.5.1). */
const closeFrame = Uint8Array.of(0x88, 0x80, 0, 0, 0, 0);

const tokenFor = (prefix: string, claims: object = {}): Promise<string> =>
  new SignJWT({ actions: ["read", "append", "admin"], prefix, ...claims })
    .setProtectedHeader({ alg: "HS256" })
    .sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET));

/** Opens a live reader whose client does not read, or null if it is refused. */
function openReader(log: string, token: string): Promise<Socket | null> {
  const headers = {
    Authorization: `Bearer ${token}`,
    Connection: "Upgrade",
    Upgrade: "websocket",
    "Sec-WebSocket-Version": "13",
    "Sec-WebSocket-Key": "dGhlIHNhbXBsZSBub25jZQ==",
  };
  const follow = Buffer.from(JSON.stringify({ kind: "follow", reader: 0, log, from: 0 }));
  const frame = Uint8Array.of(0x81, 0x80 + follow.length, 0, 0, 0, 0, ...follow);
  return new Promise((resolve, reject) => {
    request(`${cluster.url}/v1/sessions`, { headers, agent: false })
      .on("upgrade", (_, socket) => socket.write(frame, () => resolve(socket)))
      .on("response", (response) => response.resume().on("end", () => resolve(null)))
      .on("error", reject)
      .end();
  });
}

// These tests also check that the runtime reports its buffers as src/node/sessions/unread.ts expects.
test.each(["open", "closed"])(
  "unread %s sockets take their tenant's room until they are lost",
  async (log) => {
    const token = await tokenFor(log);
    const own = new Timberline({ url: cluster.url, token }).log(log);
    await own.create();
    await own.append({ data });
    const sockets: Socket[] = [];
    for (let attempt = 0; attempt < 8; attempt += 1) {
      const socket = await openReader(log, token);
      if (socket === null) continue;
      sockets.push(socket);
      await expect.poll(() => socket.bytesRead).toBeGreaterThan(10_000);
      if (log === "closed") socket.write(closeFrame);
    }
    for (const socket of sockets) socket.destroy();
    // Three pages fill the room.
    expect(sockets.length).toBeLessThan(6);
    await expect.poll(async () => (await openReader(log, token))?.destroy()).toBeDefined();
  },
);

test("one user's unread sockets leave room for another user of the tenant", async () => {
  const [eve, anna] = await Promise.all([tokenFor("lot", { sub: "eve" }), tokenFor("lot", { sub: "anna" })]);
  const lot = new Timberline({ url: cluster.url, token: anna }).log("lot");
  await lot.create();
  await lot.append({ data });
  const sockets: (Socket | null)[] = [];
  for (const token of [...Array<string>(8).fill(eve), anna]) {
    const socket = await openReader("lot", token);
    sockets.push(socket);
    if (socket !== null) await expect.poll(() => socket.bytesRead).toBeGreaterThan(10_000);
  }
  for (const socket of sockets) socket?.destroy();
  expect(sockets.slice(-2).map((socket) => socket !== null)).toEqual([false, true]);
});

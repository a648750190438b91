import { evictDurableObject } from "cloudflare:test";
import { env } from "cloudflare:workers";
import { describe, expect, it, vi } from "vitest";
import { Node } from "../../../src/node/node.ts";
import { adminGrant } from "../../../src/protocol/auth/grant.ts";
import { secretIdOf } from "../../../src/protocol/auth/secrets.ts";
import { encodeOpening } from "../../../src/protocol/sessions/protocol.ts";
import { openSocket } from "../../../src/protocol/transport/rpcs.ts";
import { PATIENCE_MS } from "../../support/suite/patience.ts";
import { waitFor } from "../../support/wait.ts";
import { Client } from "./client.ts";
import { TestCluster } from "./cluster.ts";
import { secrets } from "./worker.ts";

const producer = (seq: number) => ({ id: "writer", epoch: 0, seq });
const upTo = (count: number) => Array.from({ length: count }, (_, seq) => `record ${seq}`);

/** A cluster with a log "a", its leader, and a follower. */
async function started(nodes = env.TIMBERLINE_NODES as DurableObjectNamespace) {
  const cluster = await new TestCluster(3, nodes).bootstrap();
  await cluster.create("a");
  const leader = await cluster.leader();
  return { cluster, leader, follower: leader === 1 ? 2 : 1 };
}

const write = (cluster: TestCluster, seq: number) => cluster.append("a", `record ${seq}`, producer(seq));

const sockets = (cluster: TestCluster, id: number) =>
  cluster.inside(id, (state) => state.getWebSockets().length);

describe("a live reader outlives the memory of its object", () => {
  it("at a leader and at a follower, each time that it is evicted", async () => {
    const { cluster, leader, follower } = await started();
    const clients = await Promise.all([leader, follower].map(async (id) => Client.follow(cluster, id)));
    for (let seq = 0; seq < 4; seq += 1) {
      await write(cluster, seq);
      for (const client of clients) await client.untilTexts(0, seq + 1);
      for (const id of [leader, follower]) await evictDurableObject(cluster.stub(id));
    }
    await write(cluster, 4);
    for (const client of clients) expect(await client.untilTexts(0, 5)).toEqual(upTo(5));
    expect([await sockets(cluster, leader), await sockets(cluster, follower)]).toEqual([1, 1]);
  });

  it("but not a change of TIMBERLINE_CLUSTER: its client must not write where nobody reads", async () => {
    const { cluster, follower } = await started();
    const client = await Client.open(cluster, follower, { cluster: "earlier" });
    await client.until("welcome");
    await evictDurableObject(cluster.stub(follower));
    client.say({ kind: "append", id: 1, log: "a", producer: producer(0), records: [{ data: "lost" }] });
    await waitFor(() => expect(client.closed).toMatchObject({ code: 1012 }));
    expect((await cluster.read(follower, "a")).tail).toBe(0);
  });

  it.each(["TIMBERLINE_ADMIN_TOKEN", "TIMBERLINE_JWT_SECRET"])(
    "and a rotation of %s, but not the end of its secret",
    async (name) => {
      secrets[name] = "old";
      const { cluster, follower } = await started(env.DROWSY);
      const client = await Client.open(cluster, follower, { secretId: secretIdOf("old") });
      await client.until("welcome");
      const appendAfterRotation = async (id: number, previous: string) => {
        Object.assign(secrets, { [name]: "new", [`${name}_PREVIOUS`]: previous });
        await evictDurableObject(cluster.stub(follower));
        client.say({ kind: "append", id, log: "a", producer: producer(id), records: [{ data: "x" }] });
      };
      await appendAfterRotation(0, "old");
      await client.until("appended");
      await appendAfterRotation(1, "");
      await waitFor(() => expect(client.closed).toMatchObject({ code: 1008 }));
      expect((await cluster.read(follower, "a")).tail).toBe(1);

      // A Worker that has yet to get the new secret admits the client again.
      const before = Date.now();
      await (await Client.open(cluster, follower, { secretId: secretIdOf("old") })).until("welcome");
      const grants = await cluster.inside(follower, (state) =>
        state.getWebSockets().map((one) => one.deserializeAttachment().grant),
      );
      expect(grants).toContainEqual(
        expect.objectContaining({
          expiresAt: expect.toSatisfy((at) => at >= before + 29_000 && at <= Date.now() + 31_000),
        }),
      );
    },
  );

  it("with the credit that it had", async () => {
    const { cluster, follower } = await started();
    const client = await Client.follow(cluster, follower, 1);
    await write(cluster, 0);
    await client.untilTexts(0, 1);
    await evictDurableObject(cluster.stub(follower));
    await write(cluster, 1);
    await evictDurableObject(cluster.stub(follower));
    client.say({ kind: "credit", reader: 0, bytes: 1_000 });
    expect(await client.untilTexts(0, 2)).toEqual(upTo(2));
  });

  it("and so do as many as a session may have, whatever their logs are called", async () => {
    const { cluster, follower } = await started();
    const client = await Client.open(cluster, follower);
    const names = Array.from({ length: 47 }, (_, at) => `${at}`.padEnd(255, "x"));
    for (const [reader, log] of names.entries()) {
      await cluster.create(log);
      client.say({ kind: "follow", reader, log, credit: 1_000 });
    }
    await client.until("following", 47);
    client.say({ kind: "follow", reader: 47, log: "a" });
    expect(await client.until("error")).toMatchObject({ problem: { type: "/problems/follow-refused" } });
    await evictDurableObject(cluster.stub(follower));
    for (const [at, log] of names.entries()) await cluster.append(log, `record ${at}`, producer(0));
    for (const reader of names.keys())
      expect(await client.untilTexts(reader, 1)).toEqual([`record ${reader}`]);
  });

  it("while its client's pings wake no object", async () => {
    const { cluster, follower } = await started();
    const client = await Client.open(cluster, follower);
    client.say({ kind: "ping" });
    expect(await client.until("pong")).toEqual({ kind: "pong" });
    const answered = (state: DurableObjectState) => {
      const [socket] = state.getWebSockets();
      return socket === undefined ? null : state.getWebSocketAutoResponseTimestamp(socket);
    };
    expect(await cluster.inside(follower, answered)).not.toBeNull();
  });
});

describe("a session", () => {
  it("appends at any node, in the order of its messages, and follows what it appends", async () => {
    const { cluster, leader, follower } = await started();
    for (const [round, id] of [leader, follower].entries()) {
      const client = await Client.open(cluster, id);
      client.say({ kind: "follow", reader: 1, log: "a", from: "tail" });
      await client.until("following", 1);
      for (let at = 0; at < 20; at += 1)
        client.say({ kind: "append", id: at, log: "a", records: [{ data: `record ${at}` }] });
      await client.until("appended", 20);
      const starts = client.of("appended").map(({ id: number, start }) => [number, start]);
      expect(starts).toEqual(Array.from({ length: 20 }, (_, at) => [at, 20 * round + at]));
      expect(await client.untilTexts(1, 20)).toEqual(upTo(20));
      client.close();
    }
  });

  it("goes on after its object was evicted", async () => {
    const { cluster, follower } = await started();
    const client = await Client.open(cluster, follower, { grant: { ...adminGrant, prefix: "a" } });
    await client.until("welcome");
    await evictDurableObject(cluster.stub(follower));
    client.say({ kind: "append", id: 1, log: "a", records: [{ data: "x" }] });
    client.say({ kind: "append", id: 2, log: "b", records: [{ data: "x" }] });
    expect(await client.until("appended")).toMatchObject({ id: 1, start: 0 });
    expect(await client.until("error")).toMatchObject({ id: 2, problem: { type: "/problems/forbidden" } });
  });
});

describe("a node", () => {
  it("closes a session that sends far more than its tenant's quota, and serves other tenants", async () => {
    const { cluster, follower } = await started(env.HASTY);
    const client = await Client.open(cluster, follower, { tenant: "a" });
    const invalid = { kind: "append", id: 1, log: "a", records: [{ unknown: new Array(600_000).fill(0) }] };
    client.say(invalid);
    await client.until("error");
    client.say(invalid);
    expect(await client.untilClosed()).toMatchObject({ code: 1013 });
    await expect(Client.open(cluster, follower, { tenant: "a" })).rejects.toThrow("429");
    await Client.open(cluster, follower, { tenant: "b" });
  });

  it("counts a socket that it has closed until the client closes it too, also after an eviction", async () => {
    const { cluster, follower } = await started();
    const grant = { ...adminGrant, expiresAt: 1 };
    const opening = { kind: "session", cluster: "main", grant, tenant: "a" } as const;
    const text = encodeOpening({ ...opening, protocol: null, position: null });
    const { webSocket } = await openSocket(cluster.nodes, cluster.member(follower), text, PATIENCE_MS);
    webSocket?.accept({ allowHalfOpen: true });
    await expect.poll(() => webSocket?.readyState).toBe(WebSocket.CLOSING);
    const held = async () =>
      (await cluster.status(follower))?.measures?.tenants?.find(({ tenant }) => tenant === "a")?.sockets;
    expect(await held()).toBe(1);
    await evictDurableObject(cluster.stub(follower));
    await Client.open(cluster, follower, { tenant: "a" });
    expect(await held()).toBe(2);
    webSocket?.close(1000);
    await expect.poll(held).toBe(1);
  });

  it("drops a slow client when there are new records, and tells where to continue", async () => {
    const { cluster, follower } = await started(env.HASTY);
    const [slow, quick] = [await Client.follow(cluster, follower, 1), await Client.follow(cluster, follower)];
    let seq = 0;
    for (; slow.of("dropped").length === 0; seq += 1) await write(cluster, seq);
    const { resume } = await slow.until("dropped");
    const again = await Client.follow(cluster, follower, 100_000, resume);
    await again.untilTexts(0, seq - resume);
    expect([...slow.texts(0), ...again.texts(0)]).toEqual(upTo(seq));
    expect(await quick.untilTexts(0, seq)).toEqual(upTo(seq));
  });

  it("knows whether readers follow its logs, so that the leader tells it of commits at once", async () => {
    const { cluster, follower } = await started();
    const followed = vi.spyOn(Node.prototype, "followed");
    // The nodes of other tests may be awake too.
    const isOurs = ({ identity }: Node) => identity?.shard === cluster.name && identity.id === follower;
    const last = () => followed.mock.calls.findLast((_, at) => isOurs(followed.mock.contexts[at] as Node));
    const client = await Client.follow(cluster, follower);
    await expect.poll(last).toEqual([true]);
    client.close();
    await expect.poll(last).toEqual([false]);
    followed.mockRestore();
  });

  it("that finds damage as it starts sends the clients elsewhere that have outlived its memory", async () => {
    const { cluster, follower } = await started();
    const client = await Client.follow(cluster, follower);
    await cluster.inside(
      follower,
      ({ storage }) => void storage.sql.exec("UPDATE checkpoint SET data = x'00'"),
    );
    await evictDurableObject(cluster.stub(follower));
    await expect.poll(async () => (await cluster.status(follower))?.damage).toContain("the checkpoint");
    await client.untilClosed();
  });

  it("that is removed sends its clients elsewhere", async () => {
    const { cluster, leader, follower } = await started();
    const clients = [await Client.open(cluster, follower), await Client.follow(cluster, follower)];
    const change = { add: [], remove: [follower], expectedIndex: null };
    expect(await cluster.ask(leader, { kind: "members", change })).toMatchObject({ kind: "members" });
    for (const client of clients)
      expect(await client.untilClosed()).toEqual({ code: 1012, reason: "the node is no longer a member" });
    await expect(Client.open(cluster, follower)).rejects.toThrow("404");
  });

  it("that belongs to no cluster takes no socket, and writes nothing", async () => {
    const cluster = new TestCluster(1);
    const opening = { kind: "session", cluster: "main", grant: adminGrant } as const;
    const text = encodeOpening({ ...opening, protocol: null, position: null });
    expect((await openSocket(cluster.nodes, cluster.member(1), text, PATIENCE_MS)).status).toBe(404);
    const tables = ({ storage }: DurableObjectState) =>
      storage.sql.exec("SELECT name FROM sqlite_master").toArray();
    expect([await cluster.inside(1, tables), await sockets(cluster, 1)]).toEqual([[], 0]);
  });

  it("agrees on the sub-protocol that it is told", async () => {
    const { cluster, leader } = await started();
    const opening = { kind: "session", cluster: "main", grant: adminGrant, position: null } as const;
    const text = encodeOpening({ ...opening, protocol: "timberline.v1" });
    const { headers, webSocket } = await openSocket(cluster.nodes, cluster.member(leader), text, PATIENCE_MS);
    expect(headers.get("Sec-WebSocket-Protocol")).toBe("timberline.v1");
    webSocket?.accept();
    webSocket?.close(1000);
  });
});

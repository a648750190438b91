import { describe, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog, send } from "../../support/cluster/requests.ts";
import { Socket } from "../../support/cluster/sockets.ts";
import { waitFor } from "../../support/wait.ts";

const polling = { interval: 20 };
const cluster = useCluster();

const upTo = (count: number) => Array.from({ length: count }, (_, seq) => `record ${seq}`);

const write = (log: string, seq: number) =>
  appendText(cluster.url, log, `record ${seq}`, { id: "writer", seq });

describe("a reader that follows a log", () => {
  test("tells JSON as the text that came in by a session, over sockets and event streams", async () => {
    const made = {
      headers: { "Content-Type": "application/json" },
      body: '{"content_type":"application/json"}',
    };
    await send(cluster.url, "PUT", "/v1/logs/verbatim", made);
    const json = '{"total": 12345678901234567890.10,"b":1,"a":1e999,"b":"\\u00e9"}';
    const session = new Socket(cluster.url, "/v1/sessions");
    await session.until("welcome");
    session.say({ kind: "follow", reader: 1, log: "verbatim", from: "earliest" });
    session.sayText(`{"kind":"append","id":1,"log":"verbatim","records":[{"json":${json}}],"close":true}`);
    await session.until("appended");
    await session.until("closed");
    expect(session.saidTexts.find((text) => text.includes('"records"'))).toContain(`"json":${json}}`);
    const headers = { Accept: "text/event-stream" };
    const events = await fetch(new URL("/v1/logs/verbatim/records", cluster.url), { headers });
    expect(await events.text()).toContain(`"json":${json}}`);
    const stream = await fetch(new URL("/v1/stream/verbatim?offset=-1&live=sse", cluster.url));
    expect(await stream.text()).toContain(json);
    session.close();
  });

  test("hears the end of a closed log", async () => {
    await createLog(cluster.url, "closing");
    await write("closing", 0);
    const events = fetch(new URL("/v1/logs/closing/records", cluster.url), {
      headers: { Accept: "text/event-stream" },
    }).then((response) => response.text());
    await send(cluster.url, "POST", "/v1/logs/closing/close");
    expect(await events).toMatch(
      /^id: 1@\d+\nevent: record\n.*\n\n(event: caught-up\n.*\n\n)?id: 1@\d+\nevent: closed\ndata: \{"next":1\}\n\n$/m,
    );
    const headers = { Accept: "text/event-stream", "Last-Event-ID": "1" };
    const again = await fetch(new URL("/v1/logs/closing/records", cluster.url), { headers });
    expect(again.status).toBe(204);
  });
});

describe("a session", () => {
  test("is ended by what is not of the protocol, and says so", async () => {
    const session = new Socket(cluster.url, "/v1/sessions");
    await session.until("welcome");
    session.say("what?");
    expect(await session.untilClosed()).toMatchObject({ code: 1007 });
  });
});

test("with two shards, a session serves the logs of one, forks too, and the client reaches them all", async () => {
  await using two = await startTimberline({ vars: { TIMBERLINE_SHARDS: "2" } });
  const client = new Timberline({ url: two.url });
  // `orders` and `copy` have slots of the first shard, and `source` has one of the second.
  for (const log of ["orders", "source"]) await client.log(log).create();
  const sessionFor = async (log: string): Promise<Socket> => {
    const session = new Socket(two.url, `/v1/sessions?log=${log}`);
    await session.until("welcome");
    return session;
  };
  const first = await sessionFor("copy");
  await client.log("source").fork("copy");
  const second = await sessionFor("copy");
  const outcomes = async (session: Socket): Promise<readonly string[]> => {
    for (const [reader, log] of ["orders", "source", "copy"].entries())
      session.say({ kind: "follow", reader, log });
    await waitFor(() => expect(session.said).toHaveLength(4), polling);
    return session.said
      .slice(1)
      .toSorted((a, b) => a.reader - b.reader)
      .map(({ kind, problem }) => problem?.type ?? kind);
  };
  expect(await outcomes(first)).toEqual(["following", "/problems/moved", "/problems/moved"]);
  expect(await outcomes(second)).toEqual(["/problems/moved", "following", "following"]);
  const producer = { id: "writer", epoch: 0, seq: 0 };
  second.say({ kind: "append", id: 1, log: "copy", producer, records: [{ data: "record 0" }] });
  expect(await second.untilTexts(2, 1)).toEqual(upTo(1));

  const copy = client.log("copy");
  const seen: (string | undefined)[][] = [[], [], []];
  const following = (["websocket", "events", "poll"] as const).map(async (via, at) => {
    for await (const { data } of copy.tail({ from: 0, via })) seen[at]?.push(data);
  });
  // Each live reader has had its first page, so the next record comes over its connection.
  await waitFor(() => expect(seen.flat()).toHaveLength(3), polling);
  await using writer = copy.producer();
  await Promise.all([writer.append({ data: "record 1" }, { close: true }), ...following]);
  expect(seen).toEqual(Array(3).fill(upTo(2)));
  for (const session of [first, second]) session.close();
});

import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import { expect, test } from "vitest";
import { TransportError } from "../../../src/protocol/transport/transport-error.ts";
import { isCommand, newIsolate, runningNodes } from "../../support/routing/running-nodes.ts";
import { problem } from "../../support/worker/api/harness.ts";

const path = "/v1/stream/a";
const contentType = "text/plain";

/** More than the client remembers. */
const earlier = 20;

test("the producer of Durable Streams goes on if its earlier batches are collected while one is on its way", async () => {
  const nodes = runningNodes();
  const api = newIsolate(nodes);
  const headers = { "Content-Type": contentType };
  await api.send("PUT", path, { headers, body: "of an earlier incarnation" });
  await api.send("DELETE", path);
  await api.send("PUT", path, { headers });

  const statuses: number[] = [];
  const send = async (_: unknown, init: RequestInit = {}) => {
    const response = await api.request("POST", path, init);
    statuses.push(response.status);
    return response;
  };
  const stream = new DurableStream({ url: `http://timberline.localhost${path}`, contentType });
  const producer = new IdempotentProducer(stream, "p", { fetch: send as typeof fetch, maxBatchBytes: 1 });
  for (let seq = 0; seq < earlier; seq += 1) {
    producer.append("x");
    await producer.flush();
  }

  const secondBegan = Promise.withResolvers<void>();
  const holdFirst = () => {
    producer.append("2");
    return secondBegan.promise;
  };
  const holdSecond = async () => {
    nodes.cluster.pass(100);
    secondBegan.resolve();
    await expect.poll(() => statuses.length).toBe(earlier + 1);
    await api.sendJson("POST", "/v1/logs/a/trim", { before: earlier + 1 });
    nodes.cluster.pass(2_000);
  };
  for (const happen of [holdFirst, holdSecond])
    nodes.events.push({ when: "before", matches: isCommand("append"), happen });
  producer.append("1");

  await expect.poll(() => statuses.slice(earlier), { timeout: 4_000 }).toEqual([200, 409, 200]);
  expect((await api.send("GET", `${path}?offset=-1`)).text).toBe("12");
});

test.each([
  [path, 409, "0"],
  ["/v1/logs/a/records", 503, null],
])(
  "after a lost attempt, a gap on %s has the status %i, and an unknown outcome",
  async (to, status, expected) => {
    const nodes = runningNodes();
    const api = newIsolate(nodes);
    const headers = {
      "Content-Type": contentType,
      "Producer-Id": "p",
      "Producer-Epoch": "0",
      "Producer-Seq": "1",
    };
    await api.send("PUT", path, { headers });
    const happen = () => Promise.reject(new TransportError("lost"));
    nodes.events.push({ when: "after", matches: isCommand("append"), happen });
    const answer = await api.send("POST", to, { headers, body: "x" });
    expect(answer).toMatchObject(problem(status, "outcome-unknown"));
    expect(answer.headers.get("Producer-Expected-Seq")).toBe(expected);
  },
);

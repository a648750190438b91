import { expect, test } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { answerTo } from "../../../../src/protocol/transport/answers.ts";
import { fourShards } from "../cluster/four-shards.ts";
import { problem } from "../harness.ts";

test.each([{}, { log: "a", prefix: "a/" }, { prefix: "" }, { prefix: "_" }, { prefix: "users/1" }])(
  "refuses to erase %j",
  async (body) => {
    const api = await fourShards();
    expect(await api.sendJson("POST", "/v1/erase", body)).toMatchObject(problem(400, "invalid-body"));
    expect(api.nodes.asked).toEqual([]);
  },
);

test("goes on until the slowest shard is done, and then looks for new logs in all", async () => {
  const api = await fourShards();
  const isFirstPass: boolean[] = [];
  const ask = api.nodes.ask.bind(api.nodes);
  api.nodes.ask = async (address, request, options) => {
    if (request.kind !== "erase") return ask(address, request, options);
    const { position } = request;
    isFirstPass.push(position.needsCopies);
    const hasMore = address.shard === "main~8" && position.needsCopies && position.after.length < 20;
    const next = hasMore ? { ...position, after: `${position.after}a` } : null;
    const answer = { kind: "erase", logs: 1, keptOutputs: 2, forks: ["copy"], next } as const;
    return { answer: answerTo(request, answer), members: null, shards: 4 };
  };
  const url = "http://timberline.localhost";
  const client = new Timberline({
    url,
    fetch: (to, init) => api.request("POST", to.slice(url.length), init),
  });
  expect(await client.erase({ prefix: "a/" })).toEqual({ logs: 28, keptOutputs: 56, forks: ["copy"] });
  expect(isFirstPass).toEqual([...Array(24).fill(true), ...Array(4).fill(false)]);
});

import { beforeEach, describe, expect, test } from "vitest";
import { createCommand } from "../../../src/log/state.ts";
import { isCommand, isQuery, splitShard } from "../../support/routing/running-nodes.ts";
import { problem } from "../../support/worker/api/harness.ts";
import {
  api,
  beginScene,
  dataOf,
  fork,
  high,
  low,
  middle,
  nodes,
  otherHigh,
  otherLow,
  upper,
} from "./split-scene.ts";

beforeEach(beginScene);

describe("a fork", () => {
  const isAlias = isCommand("metadata");

  test.each([
    ["its name moves before the alias is written", middle, high, "main", isAlias],
    ["its source moves before the alias is written", otherLow, high, "main~8", isAlias],
    ["its source moves before it is looked up", upper, low, "main", isQuery("describe")],
  ])("is made if %s", async (_, name, source, shard, matches) => {
    splitShard(nodes);
    nodes.events.push({ when: "before", matches, happen: () => splitShard(nodes, shard) });
    expect((await fork(name, source)).status).toBe(201);
    expect([nodes.events, await dataOf(name)]).toEqual([[], [source]]);
  });

  test("is found, and its name is not called taken, if another request made it just before a split", async () => {
    splitShard(nodes);
    const source = `${middle}~new`;
    const command = createCommand(otherLow, {
      fork: { sourceName: source, anchor: null, subOffset: 0, at: null },
    });
    const happen = (): void => {
      for (const one of [createCommand(source), command])
        nodes.cluster.ask("main/1", { kind: "command", command: one });
      splitShard(nodes);
    };
    nodes.events.push({ when: "after", matches: isCommand("create"), happen });
    expect((await fork(otherLow, source)).status).toBe(200);
  });

  test("is refused if its name was used in the other half, or if its source is missing", async () => {
    await api.send("DELETE", `/v1/logs/${low}`);
    splitShard(nodes);
    expect(await fork(low, high)).toMatchObject(problem(409, "name-taken"));
    expect((await fork(otherLow, otherHigh)).json.type).toBe("/problems/source-not-found");
  });
});

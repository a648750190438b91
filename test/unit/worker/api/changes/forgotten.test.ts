/** A reader of `GET /v1/changes` hears of each deletion after its first pass, or its cursor expires. */

import { describe, expect, test } from "vitest";
import { age } from "../../../../support/node/forgetting.ts";
import { range } from "../../../../support/range.ts";
import { newIsolate, runningNodes } from "../../../../support/routing/running-nodes.ts";
import { problem } from "../../../../support/worker/api/harness.ts";

const logs = ["a-1", "a-2", "a-3"];

/** Each page has one log, and the reader pauses before it reaches the deleted one. */
const cases = logs.flatMap((deleted, at) => range(0, at + 1).map((pages) => ({ deleted, pages })));

describe.each([
  { shard: "an empty shard", earlier: [] },
  { shard: "a shard with a log", earlier: ["b"] },
])("a reader that began on $shard", ({ earlier }) => {
  test.each(cases)(
    "pauses after $pages pages, until the deletion of $deleted is forgotten",
    async (scene) => {
      const nodes = runningNodes();
      const api = newIsolate(nodes);
      const ask = (cursor: string) => api.send("GET", `/v1/changes?prefix=a-&limit=1&cursor=${cursor}`);
      for (const log of earlier) await api.appendRecords(log, { data: "x" });
      let page = await ask("");
      for (const log of logs) await api.appendRecords(log, { data: "x" });
      await api.send("DELETE", `/v1/logs/${scene.deleted}`);
      for (const name of logs.slice(0, scene.pages)) {
        page = await ask(page.json.cursor);
        expect(page.json.logs).toMatchObject([{ name }]);
      }

      age(nodes.cluster);
      expect(await ask(page.json.cursor)).toMatchObject(problem(410, "cursor-expired"));
    },
  );
});

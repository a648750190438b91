import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Timberline } from "../../../src/client/timberline.ts";
import { runAtFixedRate } from "../../../src/tools/cli/measure.ts";
import { bundleWorker } from "../../../src/tools/local/bundle.ts";
import { startJanuary } from "./january.ts";

const numbers = (length: number, first = 0) => Array.from({ length }, (_, at) => first + at);
const sorted = (values: readonly unknown[]) => values.map(Number).sort((a, b) => a - b);

test("a producer, live readers, calls, timers and a backlog work on January's workerd", async ({
  signal,
}) => {
  const token = "a".repeat(64);
  const { url, stop } = await startJanuary({
    script: await bundleWorker(join(import.meta.dirname, "worker/worker-january.ts")),
    objects: { TIMBERLINE_NODES: "TimberlineNode", TIMBERLINE_RUNNERS: "TimberlineRunner" },
    vars: { TIMBERLINE_REGIONS: "wnam,enam,weur", TIMBERLINE_PLAN: "paid", TIMBERLINE_ADMIN_TOKEN: token },
  });
  onTestFinished(stop);
  const client = new Timberline({ url, token });
  for (const log of ["produced", "ticks", "copies"]) await client.log(log).create();

  const follow = async (log: string, count: number, via: "websocket" | "events" | "poll") => {
    const seen: unknown[] = [];
    for await (const { json } of client.log(log).tail({ from: 0, via, signal }))
      if (seen.push(json) === count) break;
    return seen;
  };
  const producer = client.log("produced").producer({ signal });
  let produced = 0;
  await client.log("ticker").append({ json: "start" });
  const [positions, results, ticks, copies, ...followed] = await Promise.all([
    runAtFixedRate({ rate: 50, seconds: 6 }, () => producer.append({ json: produced++ })),
    runAtFixedRate({ rate: 2, seconds: 6 }, () => client.handler("counter").call("counter", { json: null })),
    follow("ticks", 6, "events"),
    follow("copies", 1_000, "websocket"),
    ...(["websocket", "events", "poll"] as const).map((via) => follow("produced", 300, via)),
  ]);
  await producer.close();

  expect(positions.map(({ seq }) => seq)).toEqual(numbers(300));
  expect(followed).toEqual(Array(3).fill(numbers(300)));
  expect(sorted(results)).toEqual(numbers(12, 1));
  expect(ticks).toEqual(numbers(6, 1));
  expect(sorted(copies)).toEqual(numbers(1_000));
  expect(await (await fetch(`${url}/misuses`)).json()).toEqual([]);
});

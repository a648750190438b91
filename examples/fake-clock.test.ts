import { join } from "node:path";
import { startTimberline } from "timberline/testing";
import { expect, test } from "vitest";

test("a reminder comes after ten minutes", async () => {
  const worker = join(import.meta.dirname, "fake-clock/worker-with-clock.ts");
  await using timberline = await startTimberline({ worker, nodes: 1 });
  const { client, url } = timberline;
  await client.log("reminders").create();
  await client.log("tasks").append({ json: "Water the plants" });
  await client.handlersIdle();

  for (const expected of [0, 1]) {
    await fetch(`${url}/skip-minutes/5`, { method: "POST" });
    await client.handlersIdle(); // The timers that are now due fire.
    expect((await client.log("reminders").describe()).tail).toBe(expected);
  }
});

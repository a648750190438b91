import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterAll, expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { filesOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";

const directory = mkdtempSync(join(tmpdir(), "timberline-timers-"));
afterAll(() => rmSync(directory, { recursive: true }));
linkPackages(directory);

const recipe = filesOf("../reference/handlers.md").get("renewals.ts") ?? "";
const worker = join(directory, "worker.ts");

// The recipe and a handler of its charges. Each fails while the log `broken/<its name>` exists.
writeFileSync(
  worker,
  `${recipe.replace('import { handle } from "timberline";', "")}
  import { client, handle as declare, NonRetryableError } from "timberline";
  export { default, TimberlineNode, TimberlineRunner } from "timberline";

  function handle(name, options, run) {
    declare(name, options, async (record, context) => {
      const { logs } = await client.logsPage({ prefix: "broken/" + name });
      if (logs.length > 0) throw new NonRetryableError("broken");
      return run(record, context);
    });
  }
  handle("charging", { logs: "charges" }, (record, { emit }) => emit("payments", record));`,
);

test("the repeating timer survives a failed charge and a failed tick, and is never doubled", async () => {
  await using cluster = await startTimberline({ worker, nodes: 1 });
  const client = new Timberline({ url: cluster.url });
  const renewals = client.handler("renewals");
  const payments = async (): Promise<number> => {
    await client.handlersIdle();
    return (await client.log("payments").describe()).tail;
  };
  const afterAMonth = () => renewals.fireTimers().then(payments);
  for (const json of ["start", "start"]) await renewals.call("plans/anna", { json });
  expect(await Array.fromAsync(renewals.timers())).toMatchObject([
    { name: "renewal", everyMs: null, cron: "0 0 1 * *" },
  ]);
  expect(await afterAMonth()).toBe(1);

  await client.log("broken/charging").create();
  expect(await afterAMonth()).toBe(1);
  await client.log("broken/charging").delete();
  expect(await afterAMonth()).toBe(2);
  await client.handler("charging").retryDeadLetters();
  expect([await payments(), await afterAMonth()]).toEqual([3, 4]);

  await client.log("broken/renewals").create();
  expect(await afterAMonth()).toBe(4);
  await client.log("broken/renewals").delete();
  await renewals.retryDeadLetters();
  expect([await payments(), await afterAMonth()]).toEqual([5, 6]);

  // A second "start" gets into the log just ahead of the tick, and must not save its sender a month.
  await renewals.pause();
  await client.log("plans/anna").append({ json: "start" });
  await afterAMonth();
  await renewals.resume();
  expect(await payments()).toBe(7);

  for (const json of ["stop", "start"]) await renewals.call("plans/anna", { json });
  expect([await payments(), await afterAMonth()]).toEqual([7, 8]);
  expect(await renewals.get()).toMatchObject({ timers: 1, deadLetters: 0 });
});

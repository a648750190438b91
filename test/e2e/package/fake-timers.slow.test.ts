import { readFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test } from "vitest";
import { Shop } from "../../support/package/shop.ts";

const worker = `import { handle, TimberlineNode as Node } from "timberline";
  export { default, TimberlineRunner } from "timberline";
  export const losesNext = new Set();
  export class TimberlineNode extends Node {
    async fetch(request) {
      if (losesNext.delete(this.ctx.id.name)) return new Response(null, { status: 503 });
      return super.fetch(request);
    }
  }
  const options = { logs: "reminders/*", state: { last: "" } };
  export const reminders = handle("reminders", options, async ({ json }, { state, setTimer }) => {
    if (json === "set") setTimer("remind", { json: "due" }, { delay: "10m" });
    if (json === "slow") await scheduler.wait(100);
    state.last = json;
  });`;

test("under Cloudflare's Vitest plugin, fake timers hang no test, and a fake date works", async () => {
  const project = new Shop();
  onTestFinished(() => project.remove());
  project.copyWithout("test");
  await project.init();
  project.write("worker.js", worker);
  project.write(".dev.vars", "TIMBERLINE_LOCAL=on");
  project.write("wrangler.jsonc", project.read("wrangler.jsonc").replace("src/worker/index.ts", "worker.js"));
  project.write(
    "timers.test.js",
    readFileSync(join(import.meta.dirname, "consumers/fake-timers.js"), "utf8"),
  );
  expect(await project.run("npm", "test")).toContain("20 passed");
});

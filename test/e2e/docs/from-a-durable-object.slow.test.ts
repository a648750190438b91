import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import getPort from "get-port";
import { expect, onTestFinished, test } from "vitest";
import { filesOf } from "../../support/docs/page.ts";
import { linkPackages } from "./packages.ts";
import { Session } from "./session.ts";

const oldJournal = `
  import { DurableObject } from "cloudflare:workers";
  export class Journal extends DurableObject {
    #sql = this.ctx.storage.sql;
    append(text) {
      this.#sql.exec("CREATE TABLE IF NOT EXISTS entries (id INTEGER PRIMARY KEY, text TEXT NOT NULL)");
      this.#sql.exec("INSERT INTO entries (text) VALUES (?)", text);
    }
    read() {
      return this.#sql.exec("SELECT text FROM entries ORDER BY id").toArray().map(({ text }) => text);
    }
  }`;

const worker = `
  export { Journal } from "./journal.ts";
  export default {
    async fetch(request, env) {
      const journal = env.JOURNALS.getByName("orders");
      if (request.method === "POST") await journal.append(await request.text());
      return Response.json(await journal.read());
    },
  };`;

const oldConfig = `
  name = "shop"
  main = "worker.ts"
  compatibility_date = "2026-10-20"

  [[durable_objects.bindings]]
  name = "JOURNALS"
  class_name = "Journal"

  [[migrations]]
  tag = "v1"
  new_sqlite_classes = ["Journal"]`;

const newConfig = `
  name = "shop"
  main = "worker.ts"
  compatibility_date = "2026-10-20"
  compatibility_flags = ["enable_request_signal", "no_web_socket_compression"]

  [durable_objects]
  code_update_strategy = { mode = "deferred", max_delay = 30 }

  [[durable_objects.bindings]]
  name = "JOURNALS"
  class_name = "Journal"

  [[durable_objects.bindings]]
  name = "TIMBERLINE_NODES"
  class_name = "TimberlineNode"

  [[durable_objects.bindings]]
  name = "TIMBERLINE_RUNNERS"
  class_name = "TimberlineRunner"

  [version_metadata]
  binding = "CF_VERSION_METADATA"

  [exports]
  Journal = { type = "durable-object", storage = "sqlite" }
  TimberlineNode = { type = "durable-object", storage = "sqlite" }
  TimberlineRunner = { type = "durable-object", storage = "sqlite" }`;

test("the guide's object copies its rows once, even if its first requests arrive together", async () => {
  const directory = mkdtempSync(join(tmpdir(), "timberline-journal-"));
  linkPackages(directory);
  const session = new Session(join(directory, "home"), await getPort({ host: "127.0.0.1" }));
  onTestFinished(async () => {
    await session.close();
    rmSync(directory, { recursive: true, maxRetries: 5 });
  });
  const start = () => session.leaveRunning("npx wrangler dev --var TIMBERLINE_LOCAL:on", null);
  const append = (text: string) => session.run(`curl -d ${text} http://127.0.0.1:8787`);

  session.save("journal.ts", oldJournal);
  session.save("worker.ts", worker);
  session.save("wrangler.toml", oldConfig);
  await start();
  await append("first");
  expect(await append("second")).toContain('["first","second"]');

  await session.close();
  session.save("journal.ts", filesOf("migrating.md").get("journal.ts") ?? "");
  session.save("worker.ts", `${worker}\nexport { TimberlineNode, TimberlineRunner } from "timberline";`);
  session.save("wrangler.toml", newConfig);
  await start();
  await session.run("curl --parallel --parallel-immediate 'http://127.0.0.1:8787/?call=[1-3]'");
  expect(await append("third")).toContain('["first","second","third"]');
});

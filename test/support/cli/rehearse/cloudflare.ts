import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { text } from "node:stream/consumers";
import { Hono } from "hono";
import { onTestFinished } from "vitest";
import type { TrialWorker } from "../../../../src/tools/cli/rehearse/trial.ts";

export const accountId = "0123456789abcdef0123456789abcdef";
export const accountToken = "token-of-the-account";

const ok = (result: unknown) => Response.json({ success: true, errors: [], messages: [], result });
const refusal = (status: number, code: number, message: string) =>
  Response.json({ success: false, errors: [{ code, message }] }, { status });

/**
 * An account for one test: the part of Cloudflare's API that a rehearsal and wrangler use, and the commands
 * of wrangler's stand-in.
 */
export class Cloudflare {
  readonly workers = new Set(["production"]);
  /**
   * The uploads and deletions that were asked for, and `deployed` when the stand-in has lived to the end of a
   * deployment.
   */
  readonly changes: string[] = [];
  accounts = [{ id: accountId, name: "Acme" }];
  /** What the real wrangler has uploaded beside the script. */
  metadata: unknown;
  /** The rest of the stand-in's deployment, after the upload. It gives the Worker's address. */
  afterUpload = async (_: TrialWorker): Promise<string> => "http://127.0.0.1:1";
  /** Makes the real wrangler's deployment fail after the upload. */
  refusesAddress = false;
  refusedDeletions = 0;
  lookUp = (name: string): Response =>
    this.workers.has(name) ? ok({ default_environment: { script: {} } }) : refusal(404, 10_090, "not found");
  analytics = (_query: string): object => ({
    errors: [{ message: `${accountToken} may not read ${accountId}` }],
  });

  /** Serves until the test ends. Returns the variables that lead programs here. */
  async listen(): Promise<Record<string, string>> {
    const app = this.#routes();
    const server = createServer(async (request, response) => {
      const { url = "", method = "", headers } = request;
      const answer = await app.request(url, {
        method,
        headers: headers as HeadersInit,
        body: (await text(request)) || null,
      });
      response.writeHead(answer.status).end(await answer.text());
    });
    await once(server.listen(0, "127.0.0.1"), "listening");
    onTestFinished(() => server.close().closeAllConnections());
    return {
      CLOUDFLARE_API_BASE_URL: `http://127.0.0.1:${(server.address() as AddressInfo).port}`,
      CLOUDFLARE_API_TOKEN: accountToken,
      CLOUDFLARE_ACCOUNT_ID: "",
    };
  }

  #routes(): Hono {
    const app = new Hono().onError(({ message }) => refusal(400, 1, message));
    app.notFound((c) => refusal(404, 7_003, `no route for ${c.req.method} ${c.req.path}`));
    app.post("/stand-in", async (c) => Response.json(await this.#command(await c.req.json())));
    app.post("/deployed", () => ok(this.changes.push("deployed")));
    app.use(async (c, next) =>
      c.req.header("Authorization") === `Bearer ${accountToken}` ? next() : refusal(403, 10_000, "no token"),
    );
    app.post("/graphql", async (c) => c.json(this.analytics((await c.req.json<{ query: string }>()).query)));
    app.get("/user/tokens/verify", () => ok({ status: "active" }));
    app.get("/user", () => ok({ email: "ada@acme.example" }));
    app.get("/accounts", () => ok(this.accounts));
    app.get("/memberships", () => ok(this.accounts.map((account) => ({ account }))));
    app.get(`/accounts/${accountId}/storage/kv/namespaces`, () => ok([]));
    const workers = app.basePath(`/accounts/${accountId}/workers`);
    workers.get("/subdomain", () => ok({ subdomain: "acme" }));
    workers.get("/services/:name", (c) => this.lookUp(c.req.param("name")));
    workers.delete("/services/:name", (c) => ok(this.#delete(c.req.param("name"))));
    workers.get("/scripts", () => ok([...this.workers].map((id) => ({ id }))));
    workers.get("/scripts/:name/*", () => refusal(404, 10_007, "not found"));
    workers.put("/scripts/:name", async (c) => {
      this.metadata = JSON.parse(String((await c.req.formData()).get("metadata")));
      this.#upload(c.req.param("name"));
      return ok({});
    });
    workers.get("/workers/:name", (c) =>
      ok({ subdomain: { enabled: true, url: `https://${c.req.param("name")}.acme.workers.dev` } }),
    );
    workers.post("/scripts/:name/subdomain", async (c) =>
      this.refusesAddress ? refusal(403, 1, "no address") : ok(await c.req.json()),
    );
    workers.get("/durable_objects/namespaces", () =>
      ok(
        [...this.workers].flatMap((script) =>
          ["Probe", "TimberlineNode"].map((name) => ({ id: `${script}/${name}`, script, class: name })),
        ),
      ),
    );
    return app;
  }

  async #command({
    args,
    cwd,
    outputFile,
  }: {
    args: string[];
    cwd: string;
    outputFile: string;
  }): Promise<unknown> {
    const option = (name: string): string => args[args.indexOf(name) + 1] ?? "";
    const file = (name: string): string => readFileSync(join(cwd, name), "utf8");
    if (this.accounts.length === 0) throw new Error("not logged in");
    if (args[0] === "whoami") return { accounts: this.accounts };
    if (args[0] === "auth") return { type: "oauth", token: accountToken };
    if (args[0] === "delete") return this.#delete(option("--name"));
    this.#upload(option("--name"));
    const { main, vars } = JSON.parse(file(option("--config")));
    const token = JSON.parse(file(option("--secrets-file"))).TIMBERLINE_ADMIN_TOKEN;
    const targets = [await this.afterUpload({ script: file(main), vars, token })];
    writeFileSync(outputFile, JSON.stringify({ type: "deploy", targets }));
    return null;
  }

  #upload(name: string): void {
    this.changes.push(`upload ${name}`);
    this.workers.add(name);
  }

  #delete(name: string): null {
    this.changes.push(`delete ${name}`);
    if (this.refusedDeletions-- > 0) throw new Error("try later");
    if (!this.workers.delete(name)) throw new Error("no such Worker");
    return null;
  }
}

/**
 * A Worker whose objects say where they start, and whose variable `TIMBERLINE_JURISDICTION` a request can
 * replace.
 */

import { api } from "../../../../src/entry/isolate-api.ts";
import { createWholeApp } from "../../../../src/entry/timberline.ts";
import { handle } from "../../../../src/index.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { internalOriginOf } from "../../../../src/protocol/transport/boundary.ts";
import { createApi } from "../../../../src/routing/context.ts";
import worker, { TimberlineNode as Node, TimberlineRunner as Runner } from "../../../../src/worker.ts";

// A record in this log starts a runner.
handle("idle", { logs: "patient" }, async () => {});

function report(kind: string, { id }: DurableObjectState): void {
  const { name, jurisdiction = "" } = id;
  console.log(`object ${JSON.stringify({ name: `${kind} ${name}`, jurisdiction, id: id.toString() })}`);
}

/** The objects get a wrong variable, so a test sees that they don't follow it. */
function misled({ id }: DurableObjectState, env: Env): Env {
  return {
    ...env,
    TIMBERLINE_JURISDICTION: "",
    ...(id.jurisdiction === "us" && { TIMBERLINE_REGIONS: "wnam,enam,enam" }),
  };
}

export class TimberlineNode extends Node {
  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, misled(ctx, env));
    report("node", ctx);
  }

  override async fetch(request: Request): Promise<Response> {
    if (!request.url.endsWith("/lose")) return super.fetch(request);
    await this.ctx.storage.deleteAll();
    this.ctx.abort("a crash was asked for");
    return new Response(null);
  }
}

export class TimberlineRunner extends Runner {
  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, misled(ctx, env));
    report("runner", ctx);
  }
}

export default {
  async fetch(request: Request, env: Env): Promise<Response> {
    // Such a call goes to a node of `main` outside of all jurisdictions.
    const [, id, path] = /\/outside\/(\d)(.*)/.exec(request.url) ?? [];
    if (path !== undefined) {
      const init = { method: "POST", body: await request.text() };
      const stub = env.TIMBERLINE_NODES.getByName(`main/${id}`);
      return stub.fetch(internalOriginOf(stub.id) + path, init).catch(() => new Response(null));
    }
    const { isNew, ...vars } = JSON.parse(request.headers.get("Test-Variables") ?? "{}");
    // On Cloudflare, an isolate can keep its memory if a deployment changes only variables.
    const app = isNew ? createWholeApp(createApi(api.world)) : worker;
    return app.fetch(request, { ...env, ...vars });
  },
};

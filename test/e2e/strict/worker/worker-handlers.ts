/** A Worker whose handlers run into the limits of the platform. */
import worker, { client, handle, TimberlineRunner as PlainRunner } from "../../../../src/index.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";
import { codeVersionOf } from "../../../../src/protocol/platform/version.ts";

export { TimberlineNode, TimberlineService } from "../../../../src/index.ts";

/** As on Cloudflare, a request has the deployed version, and a runner keeps the one that it started with. */
let deployed = 1;

const versioned = (env: Env) => ({
  ...env,
  ANY_NAME: { id: "id", tag: "", timestamp: new Date(deployed).toISOString() },
});

export default {
  async fetch(request: Request, env: Env, ctx: ExecutionContext): Promise<Response> {
    if (request.url.endsWith("/deploy")) return Response.json(++deployed);
    return worker.fetch(request, versioned(env), ctx);
  },
};

export class TimberlineRunner extends PlainRunner {
  constructor(ctx: DurableObjectState, env: Env) {
    super(ctx, versioned(env));
  }
}

// Each record lists the logs that it has still to pass.
handle<string[]>(
  "relay",
  { logs: "relay/*", allowLoops: true },
  ({ json: [next, ...rest] }, { emit, env }) => {
    emit(next ?? "versions", { json: next === undefined ? codeVersionOf(env) : rest });
  },
);

handle<string>("chatty", { logs: "chats/*", maxRetries: 0 }, async ({ json: url }, { emit }) => {
  for (let at = 0; at < 8; at += 1) await (await fetch(url)).text();
  emit("chatted", { json: null });
});

// No test waits this long, so a timeout is never the reason why one of these runs ends.
const timeout = "10m";

handle<string>("wide", { logs: "wide/*", maxConcurrency: 32, timeout }, async ({ json: url }) => {
  await (await fetch(url)).text();
});

// Each record is a URL. Without retries, any failed attempt leaves a gap in the output.
handle<string>("mail", { logs: "mails", maxRetries: 0 }, async ({ json: url }, { emit }) => {
  emit("sent", { json: await (await fetch(url)).text() });
});

handle<string>("careful", { logs: "careful", timeout }, async ({ json: url }, { signal }) => {
  await fetch(url, { signal });
});

// It ignores its signal, so each attempt that times out keeps its connection.
handle<string>(
  "careless",
  { logs: "hooks/*", timeout: 500, retryDelay: 10, maxRetries: Infinity },
  async ({ json: url }, { emit }) => {
    emit("hooked", { json: await (await fetch(url)).text() });
  },
);

// Each record counts down into the next log, so the chain crosses between the shards again and again.
handle<number>("appending", { logs: "appended/*", maxRetries: 0 }, async ({ json: left, id }) => {
  await client.log(left === 0 ? "appended" : `appended/${left}`).append({ json: left - 1 }, { id });
});

handle<number>("emitting", { logs: "emitted/*", allowLoops: true }, ({ json: left }, { emit }) => {
  emit(left === 0 ? "emitted" : `emitted/${left}`, { json: left - 1 });
});

// Each record takes one call to the runner, and about ten to the other shard.
handle<number>("spreading", { logs: "backlog", maxBatchSize: 1 }, (record, { emit }) => {
  for (let at = 0; at < 20; at += 1) emit(`copies/${at}`, record);
});

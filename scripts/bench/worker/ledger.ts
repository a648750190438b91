/** Handlers with state, results and timers. */
import { z } from "zod";
import { handle, timberline } from "../../../src/index.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../src/index.ts";

const accounts = { logs: "accounts/*", schema: z.int(), state: { balance: 0 } };

const ledger = handle("ledger", accounts, ({ json }, { state }) => {
  if (state.balance + json < 0) return null;
  state.balance += json;
  return state.balance;
});

/** 64 counters, which take a little over 1 KiB as JSON. */
const counters = Object.fromEntries(Array.from({ length: 64 }, (_, at) => [`department-${at}`, 0]));

handle("totals", { logs: "sales", schema: z.int(), state: counters }, ({ seq, json }, { state }) => {
  const department = `department-${seq % 64}`;
  state[department] = (state[department] ?? 0) + json;
  return state[department];
});

handle("reminding", { logs: "deadlines", schema: z.int() }, ({ json: at }, { emit }) => {
  emit("reminders", { json: at }, { at });
});

const api = timberline({ basePath: "/" });

// biome-ignore lint/style/noDefaultExport: the entry point of a Worker is its default export.
export default {
  async fetch(request: Request, env: Cloudflare.Env, ctx: ExecutionContext): Promise<Response> {
    const { pathname } = new URL(request.url);
    if (!pathname.startsWith("/accounts/")) return api.fetch(request, env, ctx);
    return Response.json(await ledger.call(pathname.slice(1), { json: await request.json<number>() }));
  },
};

/** The handlers of the trial Worker. `cli/rehearse/handlers.ts` gives them work. */
import { env as bindings } from "cloudflare:workers";
import { pause } from "../../client/pause.ts";
import { client } from "../../entry/own-client.ts";
import { handle } from "../../handlers/handle.ts";
import * as z from "../../protocol/http/zod.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { codeVersionOf } from "../../protocol/platform/version.ts";
import { type HandledOrder, longHandler, orderHandler, slowHandler, trialPaths } from "./protocol.ts";

const POLL_MS = 2_000;

export function declareHandlers(): void {
  // Each run holds a real connection: it asks a probe to run `holdRun`, at the Worker's public address.
  handle<{ url: string; region: string }, Env>(
    slowHandler.name,
    { logs: `${slowHandler.prefix}*` },
    async ({ id, json: { url, region } }, { log, emit, env, signal }) => {
      const headers = { Authorization: `Bearer ${env.TIMBERLINE_ADMIN_TOKEN}` };
      const body = JSON.stringify({ region, op: { hold: id } });
      const { ok, status } = await fetch(url + trialPaths.probe, { method: "POST", headers, body, signal });
      if (!ok) throw new Error(`The probe answered ${status}.`);
      emit(slowHandler.outputs, { data: log });
    },
  );

  handle<number>("long", { logs: longHandler.log, timeout: "3m" }, async ({ json: ms }, { emit, signal }) => {
    await client.log(longHandler.begun).append({ data: "x" }, { signal });
    await pause(ms, signal);
    emit(longHandler.outputs, { data: "x" });
  });

  // As with a new type of record, older code rejects what newer code appends.
  const schema = z.number().refine((writer) => writer <= codeVersionOf(bindings));
  handle("orders", { logs: orderHandler.log, schema }, ({ seq, timestamp, json }, { emit, env }) => {
    const order: HandledOrder = {
      seq,
      writer: json,
      handler: codeVersionOf(env),
      waitMs: Date.now() - timestamp,
    };
    emit(orderHandler.outputs, { json: order });
  });
}

/** Says that a run has begun, and returns once it is released. */
export async function holdRun(id: string, signal: AbortSignal): Promise<void> {
  await client.log(slowHandler.begun).append({ data: "x" }, { id, signal });
  do await pause(POLL_MS, signal);
  while ((await client.log(slowHandler.release).page({ consistency: "local", signal })).tail === 0);
}

/** Appends the Worker's version, as a stand-in for a record that older code would not understand. */
export async function placeOrder(env: Env): Promise<void> {
  await client.log(orderHandler.log).append({ json: codeVersionOf(env) });
}

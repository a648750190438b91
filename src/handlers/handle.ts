// Declaring a handler joins two parts that don't import each other: the runner and the Worker's client.

import type { DeclaredHandler } from "../client/calls.ts";
import { client } from "../entry/own-client.ts";
import { createDeclaredHandler } from "./runner/declared-handler.ts";
import {
  type BatchContext,
  defineHandler,
  type HandlerContext,
  type HandlerDefinition,
  type HandlerOptions,
  type HandlerRecord,
} from "./runner/definition.ts";
import type { ExposedState } from "./runner/expose.ts";
import { registerHandler } from "./runner/registry.ts";

/**
 * Runs a function with each new record of the given logs, in order within each log. Records that the
 * function emits are stored exactly once. Its other side effects happen at least once. Call `handle` at the
 * top level of the Worker that exports Timberline's Durable Objects. Throws a `TypeError` for an invalid
 * option, a duplicate name, or a call after the Worker has started, as in a lazily imported module.
 * A duplicate name is not detected across files under Vite, or across a top-level `await`. The later
 * handler then wins.
 *
 * All types are inferred. Without a schema, annotate the record as `HandlerRecord<Order>`, or name the types
 * yourself: `handle<Order, Env, State, Result>`. By default, `env` has the type `Cloudflare.Env`.
 *
 * This API may change before 1.0.
 * @param name up to 64 letters, digits and `._-`. The handler's positions are stored under this name
 * @param run if a caller waits for the record, this returns its result: up to 64 KiB of JSON, or nothing
 * @returns an object that calls the handler, and reads its state
 * @example
 * handle<{ price: number }>("invoicing", { logs: "orders" }, (order, { emit }) => {
 *   emit("invoices", { json: { order: order.seq, total: order.json.price } });
 * });
 * handle("totals", { logs: "payments/*", schema: z.int(), state: { total: 0 } }, ({ json }, { state }) => {
 *   state.total += json;
 * });
 */
export function handle<
  Json = unknown,
  Bindings = Cloudflare.Env,
  State extends object | undefined = undefined,
  Result = unknown,
  Param extends string = string,
  In = Json,
  Call = In,
  Field extends keyof State & string = keyof State & string,
>(
  name: string,
  options: HandlerOptions<Json, Param, State, In, Call, Field>,
  run: (
    record: HandlerRecord<Json>,
    context: HandlerContext<Bindings, Param, NoInfer<State>, NoInfer<In>>,
  ) => Result,
): DeclaredHandler<In, State, Awaited<Result>, Param, Call, ExposedState<State, Field>> {
  registerHandler(defineHandler(name, options, { form: "record", run: run as HandlerDefinition["run"] }));
  return createDeclaredHandler(client, name, options.logs);
}

/**
 * Like `handle`, but the function receives several records of one log at once, for example for a bulk write.
 * If it throws, those records are retried in smaller batches. A repeated batch may be longer or shorter than
 * before, so never use the first record's `id` as the key for the whole batch. A record whose caller waits
 * for a result is a batch of its own.
 *
 * This API may change before 1.0.
 * @example
 * handleBatch("counting", { logs: "clicks" }, (clicks, { emit }) => {
 *   emit("click-counts", { json: clicks.length });
 * });
 */
export function handleBatch<
  Json = unknown,
  Bindings = Cloudflare.Env,
  State extends object | undefined = undefined,
  Result = unknown,
  Param extends string = string,
  In = Json,
  Call = In,
  Field extends keyof State & string = keyof State & string,
>(
  name: string,
  options: HandlerOptions<Json, Param, State, In, Call, Field>,
  run: (
    records: readonly HandlerRecord<Json>[],
    context: BatchContext<Bindings, Param, NoInfer<State>>,
  ) => Result,
): DeclaredHandler<In, State, Awaited<Result>, Param, Call, ExposedState<State, Field>> {
  registerHandler(defineHandler(name, options, { form: "batch", run: run as HandlerDefinition["run"] }));
  return createDeclaredHandler(client, name, options.logs);
}

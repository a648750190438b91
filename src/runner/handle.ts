import { define, type HandlerContext, type HandlerOptions, type HandlerRecord } from "./definition.ts";
import { register } from "./registry.ts";

/**
 * Calls a function with each new record of some logs, in order within each log. What it emits is stored
 * exactly once. Its other effects happen at least once. Declare it at the top level of the Worker that
 * exports Timberline's objects. Throws a `TypeError` for a bad option, or a name that is taken.
 * @param name up to 64 letters, digits and `._-`. The handler's positions are stored under this name
 * @example
 * handle<{ price: number }>("invoicing", { logs: "orders" }, (order, { emit }) => {
 *   emit("invoices", { json: { order: order.seq, total: order.json.price } });
 * });
 */
export function handle<Json = unknown, Bindings = Cloudflare.Env, Param extends string = string>(
  name: string,
  options: HandlerOptions<Json, Param>,
  run: (record: HandlerRecord<Json>, context: HandlerContext<Bindings, Param>) => unknown,
): void {
  register(define(name, options, { form: "record", run }));
}

/**
 * As `handle`, but the function gets the next records of one log together, for a bulk write. If it throws,
 * those records come again one at a time. A batch that comes again may be longer or shorter, so never use the
 * first record's `id` for the whole batch.
 * @example
 * handleBatch("counting", { logs: "clicks" }, (clicks, { emit }) => {
 *   emit("click-counts", { json: clicks.length });
 * });
 */
export function handleBatch<Json = unknown, Bindings = Cloudflare.Env, Param extends string = string>(
  name: string,
  options: HandlerOptions<Json, Param>,
  run: (records: readonly HandlerRecord<Json>[], context: HandlerContext<Bindings, Param>) => unknown,
): void {
  register(define(name, options, { form: "batch", run }));
}

/** The application that each release runs, and today's build after it. */

import api, { type HandlerContext, handle, NonRetryableError } from "../../../../src/index.ts";
import { type Account, handlerOptions, type Order } from "../../../support/releases/handlers.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

/** `POST /mend` sets it, as if a fix was deployed. All objects of a local cluster share this module. */
let isMended = false;

function failIfAsked(order: Order): void {
  if ("fails" in order && !isMended) throw new NonRetryableError("the order has asked to fail");
}

function apply({ json }: { readonly json?: unknown }, context: unknown): number {
  const order = json as Order;
  const { state, emit, setTimer, cancelTimer } = context as HandlerContext & Timers & { state: Account };
  failIfAsked(order);
  if ("add" in order) state.sum += order.add;
  if ("ring" in order) state.rung.push(order.ring);
  if ("emit" in order && order.delay === undefined) emit(order.to, { json: { ring: order.emit } });
  if ("emit" in order && order.delay !== undefined)
    emit(order.to, { json: { ring: order.emit } }, { delay: order.delay as "1h" });
  if ("set" in order) setTimer(order.set, { json: { ring: order.set } }, order.schedule);
  if ("cancel" in order) cancelTimer(order.cancel);
  return state.sum;
}

interface Timers {
  setTimer(name: string, record: object, schedule: object): void;
  cancelTimer(name: string): void;
}

handle("ledger", handlerOptions.ledger, apply);
handle("paused", handlerOptions.paused, apply);
handle("careful", handlerOptions.careful, apply);
handle("billing", handlerOptions.billing, ({ json, seq }, { emit, log }) => {
  failIfAsked(json as Order);
  emit(log.replace("orders", "invoices"), { json: { order: seq } });
});
for (const name of ["replay-paged", "replay-logged"] as const)
  handle(name, handlerOptions[name], ({ seq }, { emit, log }) => emit(`${log}-seen`, { json: seq }));

async function segmentsIn(bucket: R2Bucket | undefined): Promise<Record<string, string>> {
  const segments: Record<string, string> = {};
  for (const { key } of (await bucket?.list())?.objects ?? []) {
    const bytes = (await (await bucket?.get(key))?.bytes()) ?? [];
    segments[key] = btoa(String.fromCharCode(...bytes));
  }
  return segments;
}

export default {
  async fetch(...event: Parameters<typeof api.fetch>): Promise<Response> {
    const [{ url }, env] = event;
    const { pathname } = new URL(url);
    if (pathname === "/segments") return Response.json(await segmentsIn(env.TIMBERLINE_ARCHIVE));
    if (pathname !== "/mend") return api.fetch(...event);
    isMended = true;
    return new Response(null, { status: 204 });
  },
};

import { env } from "cloudflare:workers";
import { type HandlerContext, handle, handleBatch } from "timberline";
import { type Invoice, invoices, type Order, type Product, prices, products } from "../logs.ts";
import { provider } from "./provider.ts";

/** The opening stock. To restock, raise a number. */
const supply: Record<Product, number> = { Compass: 100, Lantern: 40, Tent: 5 };

interface Stock {
  /** How many are sold, or reserved for an unpaid order. */
  taken: number;
  /** The unpaid orders, by number. */
  unpaid: Partial<Record<number, { user: string; invoice: Invoice }>>;
}
type Context = HandlerContext<unknown, "product", Stock>;

const initial: Stock = { taken: 0, unpaid: {} };

// The stock, the invoice and the timer are committed together, exactly once.
export const stock = handle("stock", { logs: products, state: initial }, ({ json, seq }, context) =>
  json.type === "order"
    ? reserve(json.user, seq, json, context)
    : advance(json.user, json.number, json.type, context),
);

function reserve(user: string, number: number, { product, quantity }: Order, { state, emit }: Context) {
  const left = supply[product] - state.taken;
  if (quantity > left) return { refusal: left > 0 ? `Only ${left} left.` : "Sold out." };
  const invoice: Invoice = { product, quantity, number, cents: prices[product] * quantity, status: "unpaid" };
  state.taken += quantity;
  state.unpaid[number] = { user, invoice };
  emit(invoices.of({ id: user }), { json: invoice });
  emit(products.of({ product }), { json: { type: "expire", user, number } }, { delay: "15m" });
  return { invoice };
}

/** An order that is being paid can't expire, and can't be paid again. */
const steps = {
  pay: { from: "unpaid", to: "paying" },
  expire: { from: "unpaid", to: "cancelled" },
  charged: { from: "paying", to: "paid" },
  declined: { from: "paying", to: "cancelled" },
} as const;

function advance(user: string, number: number, step: keyof typeof steps, { state, emit }: Context) {
  const { from, to } = steps[step];
  const order = state.unpaid[number];
  if (order?.user !== user || order.invoice.status !== from)
    return { refusal: "This order is not waiting for your payment." };
  const { invoice } = order;
  invoice.status = to;
  if (to !== "paying") delete state.unpaid[number];
  if (to === "cancelled") state.taken -= invoice.quantity;
  emit(invoices.of({ id: user }), { json: invoice });
  return { invoice };
}

// The card is charged here, after the decision is committed. A provider may take the money and still answer
// with an error. So this handler asks until it knows, always with the record's id as the idempotency key.
handle("payments", { logs: invoices, maxRetries: Infinity }, async ({ id, json }, { emit, params }) => {
  if (json.status !== "paying") return;
  const type = await provider.charge(params.id, json.cents, id);
  emit(products.of({ product: json.product }), { json: { type, user: params.id, number: json.number } });
});

// A write to D1 can be repeated after a crash. The record's id is the primary key, so it counts once.
handleBatch("sales", { logs: invoices }, async (records, { params }) => {
  const paid = records.filter(({ json }) => json.status === "paid");
  if (paid.length === 0) return;
  const insert = env.DB.prepare("INSERT OR IGNORE INTO sales (id, user, product, cents) VALUES (?, ?, ?, ?)");
  await env.DB.batch(paid.map(({ id, json }) => insert.bind(id, params.id, json.product, json.cents)));
});

import { env } from "cloudflare:workers";
import { type HandlerContext, handle, handleBatch } from "timberline";
import { type Invoice, invoices, type Order, type Product, prices, products } from "../logs.ts";

/** The opening stock. To restock, add a command, so that a replay still decides old orders the same way. */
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
    : settle(json.user, json.number, json.type === "pay" ? "paid" : "cancelled", context),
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

/** The payment and the timer both end up here. Whichever comes second finds no unpaid order. */
function settle(user: string, number: number, status: "paid" | "cancelled", { state, emit }: Context) {
  const order = state.unpaid[number];
  if (order?.user !== user) return { refusal: "This order is not waiting for your payment." };
  const invoice = { ...order.invoice, status };
  delete state.unpaid[number];
  if (status === "cancelled") state.taken -= invoice.quantity;
  emit(invoices.of({ id: user }), { json: invoice });
  return { invoice };
}

// A write to D1 can be repeated after a crash. The record's id is the primary key, so it counts once.
handleBatch("sales", { logs: invoices }, async (records, { params }) => {
  const paid = records.filter(({ json }) => json.status === "paid");
  if (paid.length === 0) return;
  const insert = env.DB.prepare("INSERT OR IGNORE INTO sales (id, user, product, cents) VALUES (?, ?, ?, ?)");
  await env.DB.batch(paid.map(({ id, json }) => insert.bind(id, params.id, json.product, json.cents)));
});

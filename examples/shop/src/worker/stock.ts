import { type HandlerContext, handle } from "timberline";
import { type Invoice, invoices, Product, prices, products, UserCommand } from "../logs.ts";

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
export const stock = handle(
  "stock",
  { logs: products, state: initial, expose: { call: UserCommand } },
  ({ json, seq, caller }, context) =>
    json.type === "order"
      ? reserve(caller, seq, json.quantity, context)
      : advance(caller, json.number, json.type, context),
);

function reserve(user: string | null, number: number, quantity: number, { state, emit, params }: Context) {
  if (user === null) return { refusal: "Log in first." };
  const product = Product.parse(params.product);
  const left = supply[product] - state.taken;
  if (quantity > left) return { refusal: left > 0 ? `Only ${left} left.` : "Sold out." };
  const invoice: Invoice = { product, quantity, number, cents: prices[product] * quantity, status: "unpaid" };
  state.taken += quantity;
  state.unpaid[number] = { user, invoice };
  emit(invoices.of({ id: user }), { json: invoice });
  // This timer has no name, because a product can have more unpaid orders than a log can have named timers.
  emit(products.of({ product }), { json: { type: "expire", number } }, { delay: "15m" });
  return { invoice };
}

/** An order that is being paid can't expire, and can't be paid again. */
const steps = {
  pay: { from: "unpaid", to: "paying" },
  expire: { from: "unpaid", to: "cancelled" },
  charged: { from: "paying", to: "paid" },
  declined: { from: "paying", to: "cancelled" },
} as const;

function advance(caller: string | null, number: number, step: keyof typeof steps, { state, emit }: Context) {
  const { from, to } = steps[step];
  const order = state.unpaid[number];
  if (order?.invoice.status !== from || (step === "pay" && order.user !== caller))
    return { refusal: "This order is not waiting for your payment." };
  const { user, invoice } = order;
  invoice.status = to;
  if (to !== "paying") delete state.unpaid[number];
  if (to === "cancelled") state.taken -= invoice.quantity;
  emit(invoices.of({ id: user }), { json: invoice });
  return { invoice };
}

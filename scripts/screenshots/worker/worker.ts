import { handle } from "../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../src/index.ts";

interface Order {
  readonly order: number;
  readonly cents: number;
}

// The shop's handler. It writes an invoice for each order.
handle<Order>("invoicing", { logs: "orders" }, ({ json: { order, cents } }, { emit }) => {
  emit("invoices", { json: { order, cents } });
});

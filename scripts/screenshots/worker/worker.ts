import { client, handle } from "../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../src/index.ts";

interface Order {
  readonly order: number;
  readonly cents?: number;
}

// The shop's handler. It writes an invoice for each order.
handle<Order>("invoicing", { logs: "orders", maxRetries: 0 }, async ({ records }) => {
  const invoices = records.map(({ json: { order, cents } }) => {
    if (cents === undefined) throw new Error(`Order ${order} has no price`);
    return { json: { order, cents } };
  });
  await client.log("invoices").append(invoices);
});

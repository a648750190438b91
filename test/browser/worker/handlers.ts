import { client, handle } from "../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../src/index.ts";

// It appends without an id, so that a replay can be seen.
handle<number>("invoicing", { logs: "sales/*", maxRetries: 0 }, async ({ records }) => {
  if (records.some(({ json }) => json === 0)) throw new Error("The sale has no price");
  await client.log("invoices").append(records.map(({ json }) => ({ json })));
});

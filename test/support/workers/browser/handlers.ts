import { client, handle, NonRetryableError } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../../src/index.ts";

// It never fails, and is first by its name. A large sale is reported now, and reviewed in three days.
handle("audit", { logs: "sales/*", state: { total: 0 } }, ({ json }, { state, emit, setTimer }) => {
  state.total += Number(json);
  if (Number(json) < 1_000) return;
  emit("reports", { json: { report: json } });
  emit("reviews", { json: { review: json } }, { delay: "3d" });
  setTimer("recount", { json: 1 }, { every: "7d" });
});

// A sale of 0 is bad until the log `free` exists. A sale below 0 keeps failing.
handle<number>("invoicing", { logs: "sales/*", retryDelay: "10m" }, async ({ json }, { emit }) => {
  if (json < 0) throw new Error("The bank answered 503");
  if (json === 0 && (await client.logsPage({ prefix: "free" })).logs.length === 0)
    throw new NonRetryableError("The sale has no price");
  emit("invoices", { json });
});

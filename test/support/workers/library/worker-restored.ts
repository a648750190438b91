import { env } from "cloudflare:workers";
import { client, handle, NonRetryableError } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

const { FROM, FIXED } = env as { FROM?: string; FIXED?: string };

// Each record names the log for its output. `FROM` acts as "tail" does, without its minute of grace.
handle("copy", { logs: "in/*", from: new Date(Number(FROM)), maxRetries: 0 }, async (record, context) => {
  const { data: target = "", id, seq } = record;
  if (target === "broken" && FIXED === undefined) throw new NonRetryableError("It is broken.");
  await client.log("calls").append({ data: `${context.log} ${seq} ${id}` });
  context.emit(target, { data: `${context.log} ${seq}` });
});

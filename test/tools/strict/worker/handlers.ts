/** A Worker whose handlers run into the limits of the platform. */
import { client, handle } from "../../../../src/index.ts";

export { default, TimberlineNode, TimberlineRunner, TimberlineService } from "../../../../src/index.ts";

// Each record is a URL. Without retries, any failed attempt leaves a gap in the output.
handle<string>("mail", { logs: "mails", maxRetries: 0 }, async ({ json: url }, { emit }) => {
  emit("sent", { json: await (await fetch(url)).text() });
});

// It ignores its signal, so each attempt that times out keeps its connection.
handle<string>(
  "careless",
  { logs: "hooks/*", timeout: 500, retryDelay: 10, maxRetries: Infinity },
  async ({ json: url }, { emit }) => {
    emit("hooked", { json: await (await fetch(url)).text() });
  },
);

// Each record counts down into the next log, so the chain crosses between the shards again and again.
handle<number>("appending", { logs: "appended/*", maxRetries: 0 }, async ({ json: left, id }) => {
  await client.log(left === 0 ? "appended" : `appended/${left}`).append({ json: left - 1 }, { id });
});

handle<number>("emitting", { logs: "emitted/*", allowLoops: true }, ({ json: left }, { emit }) => {
  emit(left === 0 ? "emitted" : `emitted/${left}`, { json: left - 1 });
});

// Each record takes one call to the runner, and about ten to the other shard.
handle<number>("spreading", { logs: "backlog", maxBatchSize: 1 }, (record, { emit }) => {
  for (let at = 0; at < 20; at += 1) emit(`copies/${at}`, record);
});

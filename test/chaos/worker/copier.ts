import { isProblem } from "../../../src/client/errors.ts";
import { client, handle } from "../../../src/index.ts";
import { copyOf } from "./copy-of.ts";

/** Crashes the runner that was called last. */
export const runner = { crash(): void {} };

/** The chances that the handler fails after a record, in each way. */
const chances = { throws: 0.015, hangs: 0.005, crashes: 0.005 };
const timeoutMs = 1_000;

const options = {
  logs: "*/*",
  maxBatchSize: 16,
  maxRetries: Number.POSITIVE_INFINITY,
  retryDelay: 5,
  timeout: timeoutMs,
};

// The handler ignores the signal, so a late call races with its successor.
handle<string>("copier", options, async ({ log, records }) => {
  if (!log.startsWith("seed")) return;
  for (const { data, json, id } of records) {
    const word = copyOf(data ?? json);
    if (word === null) continue;
    await client
      .log(`copy/${log}`)
      .append({ data: word }, { id })
      .catch((error: unknown) => {
        // The first copy is in the archive by now.
        if (!isProblem(error, "batch-trimmed")) throw error;
      });
    if (Math.random() < chances.throws) throw new Error("a failure was asked for");
    if (Math.random() < chances.hangs) await scheduler.wait(timeoutMs);
    if (Math.random() < chances.crashes) runner.crash();
  }
});

/** Sets Sentry up as docs/guides/library.md does. */
import * as Sentry from "@sentry/cloudflare";
import * as z from "zod";
import { handle, onHandlerError, TimberlineRunner as Runner, timberline } from "../../../../src/index.ts";
import { STALL_MS } from "../../../support/suite/patience.ts";

export { TimberlineNode } from "../../../../src/index.ts";

const options = (env: object) => ({ dsn: String(Reflect.get(env, "SENTRY_DSN")) });

export const TimberlineRunner = Sentry.instrumentDurableObjectWithSentry(options, Runner);

onHandlerError((error, source) => {
  if (source.log === "orders/listener-throws") throw new Error("The tracker is broken.");
  if (source.log === "orders/listener-hangs") return scheduler.wait(600_000);
  return Sentry.captureException(error, { tags: { ...source } });
});

// Sentry stops waiting for a request's background work after two seconds, so the timeout must be longer.
const retries = { maxRetries: 1, retryDelay: 1, timeout: STALL_MS };

handle("billing", { logs: "orders/*", schema: z.string(), ...retries }, async ({ json }, context) => {
  const { attempts, signal } = context;
  if (json === "slow" && attempts === 1) await scheduler.wait(60_000, { signal });
  if (json.startsWith("card")) throw new Error(`Declined ${attempts}`);
});

export default Sentry.withSentry(options, timberline({ basePath: "/" }));

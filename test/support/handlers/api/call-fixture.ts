/** A client and a Worker in front of real nodes, whose handler `bill` sums up the numbers in `in/*`. */
import { onTestFinished } from "vitest";
import { Timberline } from "../../../../src/client/index.ts";
import { declarations } from "../../../../src/handlers/isolate/declarations.ts";
import {
  defineHandler,
  type HandlerDefinition,
  type HandlerOptions,
} from "../../../../src/handlers/runner/definition.ts";
import type { CallRate } from "../../../../src/log/call-rate.ts";
import type { Action } from "../../../../src/protocol/auth/grant.ts";
import { ScriptedNodes } from "../../../simulation/scripted/nodes.ts";
import { Harness } from "../../worker/api/harness.ts";
import { Ledger } from "../leader/ledger.ts";

export const path = "/v1/handlers/bill/logs/in%2Fa";
const url = "http://timberline.localhost";

export async function setUp(options: Partial<HandlerOptions> = {}, ...others: readonly HandlerDefinition[]) {
  const app = new Ledger();
  const definitions = [app.definition(options), ...others];
  declarations().push(...definitions);
  onTestFinished(() => {
    declarations().length = 0;
  });
  await app.deployAll(definitions);
  const api = new Harness({ TIMBERLINE_ADMIN_TOKEN: "secret" }, new ScriptedNodes(app.cluster));
  const as = (
    actions: readonly Action[],
    prefix: string,
    subject: string | null = null,
    callRate?: Partial<CallRate>,
  ) => api.within("", { authorize: () => ({ actions, prefix, subject, ...(callRate && { callRate }) }) });
  const admin = as(["read", "append", "call", "admin"], "");
  const client = new Timberline({
    url,
    fetch: (address, init) => admin.request(init.method ?? "GET", address.slice(url.length), init),
  });
  const call = (json: unknown, id = "x", to = path) =>
    admin.sendJson("POST", `${to}/calls`, { json }, { "Idempotency-Key": id });
  return { app, api: admin, as, client, call, bill: client.handler("bill") };
}

export const other = (run: HandlerDefinition["run"], options: Partial<HandlerOptions> = {}) =>
  defineHandler("other", { logs: "in/*", ...options }, { form: "record", run });

import { freeDay } from "../../strict/rules.ts";
import { rounded, span } from "../../wording/text.ts";
import { rowsOfEntry } from "../cost/model.ts";
import { fullPriceOf, prices, type Work } from "../cost/prices.ts";
import type { Plan } from "./stage.ts";
import { steadyWork } from "./steady-load.ts";
import { throughputAppends } from "./timings.ts";

/** The work of one node for the whole public suite and the short steps: a local count, rounded up. */
const restOfNode = { requests: 6_000, rows: 9_000 };

/** The time of all steps but the steady load, ms. */
const restMs = 900_000;

/** The work of a whole rehearsal, if no appends share a message and all nodes are always active. */
function estimatedWork(plan: Plan): Work {
  const nodes = plan.regions.length;
  const steady = steadyWork(plan, 0);
  const appends = throughputAppends(plan);
  return {
    requests: steady.requests + nodes * (appends + restOfNode.requests),
    rows: steady.rows + nodes * (appends * rowsOfEntry + restOfNode.rows),
    activeS: (nodes * (plan.time + restMs)) / 1_000,
  };
}

/** What a rehearsal will cost, for the person who must agree. */
export function estimateText(plan: Plan): string {
  const work = estimatedWork(plan);
  const price = fullPriceOf(work) + work.requests * prices.workerRequests.each;
  const share = Math.ceil(100 * Math.max(work.requests / freeDay.requests, work.rows / freeDay.rowsWritten));
  const about = (amount: number): string => rounded(Math.ceil(amount / 1_000) * 1_000);
  return [
    `It takes about ${span(plan.time + restMs)}, ${about(work.requests)} requests and ${about(work.rows)} rows written.`,
    `On the paid plan that costs about $${(Math.ceil(price * 100) / 100).toFixed(2)}, or nothing if your month still includes it.`,
    `On the free plan it is ${share} % of a day. Beyond 100 %, ALL Durable Objects of the account fail until 00:00 UTC.`,
    "A lower --writers or --time needs less.",
  ].join("\n");
}

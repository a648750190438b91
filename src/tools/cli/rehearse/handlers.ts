/** Rehearsal steps for what only Cloudflare can show about handlers. */
import { pause } from "../../../client/pause.ts";
import { formatCount, formatDuration, formatRounded } from "../../../wording/text.ts";
import {
  type HandledOrder,
  longHandler,
  orderHandler,
  slowHandler,
  trialPaths,
} from "../../rehearsal/protocol.ts";
import { askTrial, leaderOf, medianMs, POLL_MS, probe } from "./timings.ts";
import { checkedFinding, type Deployment, type Finding, type Trial } from "./trial.ts";

/** How long to wait for the handler's runs to start, and to finish once they are released. */
const HANDLER_TIMEOUT_MS = 30_000;

/**
 * Times appends while a handler has more fetches open than Cloudflare allows connections. If the runners of a
 * pool shared connections with each other or with the leader, the seventh would not begin, or the appends
 * would wait for the handler.
 */
export async function measureSlowHandlers(trial: Trial): Promise<readonly Finding[]> {
  const { client, url, signal } = trial;
  const { runs, prefix, begun, release, outputs } = slowHandler;
  for (const log of [begun, release, outputs]) await client.log(log).create({}, { signal });
  const { region } = await leaderOf(trial);
  const appendMs = () => medianMs(() => probe(trial, { region, op: "append" }));
  const beforeMs = await appendMs();

  for (let at = 0; at < runs; at += 1)
    await client.log(`${prefix}${at}`).append({ json: { url, region } }, { signal });
  const open = await recordsIn(trial, begun, runs);
  const duringMs = await appendMs();
  const { failingLogs } = await client.handler(slowHandler.name).get({ signal });
  await client.log(release).append({ data: "x" }, { signal });
  const emitted = await recordsIn(trial, outputs, runs);

  const result = [
    `${open} of ${runs} runs open, ${failingLogs} failed, ${emitted} outputs`,
    `append from ${region} ${formatRounded(duringMs)} ms, before them ${formatRounded(beforeMs)} ms`,
  ].join("; ");
  return [checkedFinding("slow handlers", open === runs && failingLogs === 0 && emitted === runs, result)];
}

/** Cloudflare evicts an object after at most 140 seconds without an event. */
const LONG_RUN_MS = 170_000;

/** Sends no request during one long run. If the leader or the runner were evicted, it would be repeated. */
export async function longRun(trial: Trial): Promise<readonly Finding[]> {
  const { client, time, signal } = trial;
  const { log, begun, outputs } = longHandler;
  const ms = Math.min(LONG_RUN_MS, time);
  for (const name of [begun, outputs]) await client.log(name).create({}, { signal });
  await client.log(log).append({ json: ms }, { signal });
  await pause(ms, signal);
  const emitted = await recordsIn(trial, outputs, 1);
  const runs = await recordsIn(trial, begun, 1);
  const result = `${formatCount(runs, "run")} of ${formatDuration(ms)}, ${formatCount(emitted, "output")}`;
  return [checkedFinding("a long run", runs === 1 && emitted === 1, result)];
}

/** The load outlasts the 30 seconds for which the trial's objects may keep their old code. */
const AFTER_DEPLOYMENT_MS = 60_000;

/** Deploys the Worker again while it appends orders, which keep its runner from hibernating. */
export async function deploymentUnderLoad(trial: Trial, deployment: Deployment): Promise<readonly Finding[]> {
  const { client, time, signal } = trial;
  const outputs = client.log(orderHandler.outputs);
  await outputs.create({}, { signal });
  let placed = 0;
  const placeWhile = async (goesOn: () => boolean): Promise<void> => {
    do {
      await askTrial(trial, trialPaths.order, null);
      placed += 1;
      await pause(POLL_MS, signal);
    } while (goesOn());
  };
  await placeWhile(() => placed < 2);
  let isDeploying = true;
  const deployed = deployment.update().finally(() => {
    isDeploying = false;
  });
  // Wait for the upload even after a failure or Ctrl-C. It could otherwise end after the Worker's removal.
  await Promise.all([deployed, placeWhile(() => isDeploying)]).finally(() => deployed);
  const endsAt = performance.now() + Math.min(AFTER_DEPLOYMENT_MS, time);
  await placeWhile(() => performance.now() < endsAt);

  await recordsIn(trial, orderHandler.outputs, placed);
  const handled: HandledOrder[] = [];
  for await (const { json } of outputs.read({ signal })) handled.push(json as HandledOrder);
  return [deploymentFinding(placed, handled)];
}

export function deploymentFinding(placed: number, handled: readonly HandledOrder[]): Finding {
  const versions = new Set(handled.map(({ writer }) => writer)).size;
  const stale = handled.filter(({ writer, handler }) => handler < writer).length;
  const isExact = handled.length === placed && handled.every(({ seq }, at) => seq === at);
  const result = [
    `${formatCount(placed, "record")} from ${formatCount(versions, "version")}`,
    `${isExact ? "each" : "not each"} handled once and in order, ${stale} by older code`,
    `the longest wait ${formatRounded(Math.max(0, ...handled.map(({ waitMs }) => waitMs)))} ms`,
  ].join("; ");
  return checkedFinding("a deployment under load", versions > 1 && stale === 0 && isExact, result);
}

/** Waits a while until the log has `wanted` records. Returns how many it has. */
async function recordsIn({ client, signal }: Trial, log: string, wanted: number): Promise<number> {
  const deadline = performance.now() + HANDLER_TIMEOUT_MS;
  for (;;) {
    const { tail } = await client.log(log).page({ signal });
    if (tail >= wanted || performance.now() > deadline) return tail;
    await pause(POLL_MS, signal);
  }
}

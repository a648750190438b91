import { pause } from "../../../client/pause.ts";
import { rounded } from "../../../wording/text.ts";
import { slowHandler } from "../../rehearsal/protocol.ts";
import { leaderOf, medianMs, POLL_MS, probe } from "./timings.ts";
import { checked, type Finding, type Trial } from "./trial.ts";

/** How long to wait for the handler calls to start, and to finish once they are released. */
const HANDLER_TIMEOUT_MS = 30_000;

/**
 * Times appends while the leader has more calls to a runner open than Cloudflare allows connections. If such
 * calls counted as connections, the seventh would not begin, or the appends would wait for the handler.
 */
export async function slowHandlers(trial: Trial): Promise<readonly Finding[]> {
  const { client, signal } = trial;
  const { calls, prefix, begun, release, outputs } = slowHandler;
  for (const log of [begun, release, outputs]) await client.log(log).create({}, { signal });
  const { region } = await leaderOf(trial);
  const appendMs = () => medianMs(() => probe(trial, { region, op: "append" }));
  const beforeMs = await appendMs();

  for (let at = 0; at < calls; at += 1) await client.log(`${prefix}${at}`).append({ data: "x" }, { signal });
  const open = await recordsIn(trial, begun);
  const duringMs = await appendMs();
  const { failingLogs } = await client.handler(slowHandler.name).get({ signal });
  await client.log(release).append({ data: "x" }, { signal });
  const emitted = await recordsIn(trial, outputs);

  const result = [
    `${open} of ${calls} calls open, ${failingLogs} failed, ${emitted} outputs`,
    `append from ${region} ${rounded(duringMs)} ms, before them ${rounded(beforeMs)} ms`,
  ].join("; ");
  return [checked("slow handlers", open === calls && failingLogs === 0 && emitted === calls, result)];
}

/** Waits a while for one record from each call. Returns how many the log has. */
async function recordsIn({ client, signal }: Trial, log: string): Promise<number> {
  const deadline = performance.now() + HANDLER_TIMEOUT_MS;
  for (;;) {
    const { tail } = await client.log(log).page({ signal });
    if (tail >= slowHandler.calls || performance.now() > deadline) return tail;
    await pause(POLL_MS, signal);
  }
}

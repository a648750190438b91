import { fetchUntilOk } from "../../../../src/tools/local/requests.ts";
import { recordOf } from "../clients/record-of.ts";
import type { FinalLogs } from "../history.ts";
import { type NativeRecord, seenOf } from "../live-readers/native-queries.ts";
import type { LogKind, LogPlan } from "./plan.ts";
import { type Scene, WAIT_TIMEOUT_MS } from "./scene.ts";
import { until } from "./until.ts";

const json = { "Content-Type": "application/json" };
const settings: Readonly<Record<LogKind, string>> = {
  text: '{"content_type":"text/plain"}',
  json: '{"content_type":"application/json"}',
  plain: "{}",
};

const urlOf = (scene: Scene, { name }: LogPlan, path = ""): URL =>
  new URL(`/v1/logs/${encodeURIComponent(name)}${path}`, scene.cluster.url);

export async function createLogs(scene: Scene): Promise<void> {
  for (const log of scene.plan.logs)
    await fetchUntilOk(urlOf(scene, log), { method: "PUT", headers: json, body: settings[log.kind] });
}

/** Appends a last record to each log: a live reader that has it has all. Some logs are closed with it. */
export async function closeLogs(scene: Scene): Promise<void> {
  for (const log of scene.plan.logs) {
    const text = `last. of ${log.name}\n`;
    const last = { writer: "last", log: log.name, records: [text], isNumbered: true, isDoomed: false };
    const append = scene.drawn(last);
    const records = [recordOf(log.kind, text)];
    const headers = { ...json, "Producer-Id": "last", "Producer-Epoch": "0", "Producer-Seq": "0" };
    const init = { method: "POST", headers, body: JSON.stringify({ records }) };
    const url = urlOf(scene, log, `/records${log.closes ? "?close=true" : ""}`);
    scene.sent(append);
    const { start } = await fetchUntilOk<{ readonly start: number }>(url, init);
    scene.answered(append, { kind: "acknowledged", start });
  }
}

/** All records of all logs, from the beginning. */
export async function readLogs(scene: Scene): Promise<FinalLogs> {
  const logs = new Map<string, readonly string[]>();
  for (const log of scene.plan.logs) {
    logs.set(log.name, await readLog(urlOf(scene, log)));
    const { archived = 0 } = await fetchUntilOk<{ readonly archived?: number }>(urlOf(scene, log));
    if (archived > 0) scene.coverage.count("log with archived records");
  }
  return logs;
}

/** Makes room for later seeds. */
export async function deleteLogs(scene: Scene): Promise<void> {
  const isGone = async (log: LogPlan) => {
    const { status } = await fetch(urlOf(scene, log), { method: "DELETE" });
    return status === 204 || status === 404;
  };
  for (const log of scene.plan.logs) await until(() => isGone(log), WAIT_TIMEOUT_MS);
}

/** All records of the log with this address. */
export async function readLog(log: URL): Promise<readonly string[]> {
  const texts: string[] = [];
  for (;;) {
    const url = new URL(`${log}/records?from=${texts.length}`);
    const page = await fetchUntilOk<{ readonly records: readonly NativeRecord[] }>(url, {
      headers: { Accept: "application/json" },
    });
    if (page.records.length === 0) return texts;
    for (const record of page.records) {
      const { seq, text } = seenOf(record);
      if (seq !== texts.length) throw new Error(`${log.pathname}: record ${seq} is read at ${texts.length}`);
      texts.push(text);
    }
  }
}

/** How long a large deletion holds up the reads of another log, on a live cluster. */

import { randomBytes } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import { LOG, recordsPath, withTimberline } from "../cluster.ts";
import { storageDirectory } from "../machine.ts";
import type { Figure } from "./figure.ts";

const MB = 1_000_000;

/** More than the changes that fit into memory, so requests have to wait for a checkpoint. */
const WRITTEN_BYTES = 8 * MB;
const READ_PAUSE_MS = 5;

export function measureDeletion(isQuick: boolean): Promise<readonly Figure[]> {
  const bytes = (isQuick ? 150 : 1_000) * MB;
  return withTimberline(storageDirectory(false), { vars: { TIMBERLINE_PLAN: "paid" } }, async ({ url }) => {
    const logUrl = (log: string): URL => new URL(`/v1/logs/${log}`, url);
    for (const log of ["large", "busy"]) await fetchUntilOk(logUrl(log), { method: "PUT" });
    await fill(url, "large", bytes);
    const calmMs = await slowestRead(url, () => fill(url, "busy", WRITTEN_BYTES));
    const deletingMs = await slowestRead(url, async () => {
      const { ok } = await fetch(logUrl("large"), { method: "DELETE" });
      if (!ok) throw new Error("The log was not deleted.");
      await fill(url, "busy", WRITTEN_BYTES);
    });
    const what = `ms that the deletion of ${bytes / MB} MB adds to the slowest read`;
    return [{ what, value: deletingMs - calmMs, goal: 500, detail: `${calmMs.toFixed(0)} ms without it` }];
  });
}

async function fill(url: string, log: string, bytes: number): Promise<void> {
  const init = {
    method: "POST",
    headers: { "content-type": "application/octet-stream" },
    body: randomBytes(MB),
  };
  for (let written = 0; written < bytes; written += MB)
    await fetchUntilOk(new URL(recordsPath(log), url), init);
}

async function slowestRead(url: string, work: () => Promise<void>): Promise<number> {
  const done = work().then(() => true);
  let slowestMs = 0;
  do {
    const began = performance.now();
    await fetchUntilOk(new URL(recordsPath(LOG), url));
    slowestMs = Math.max(slowestMs, performance.now() - began);
  } while (!(await Promise.race([done, setTimeout(READ_PAUSE_MS, false)])));
  return slowestMs;
}

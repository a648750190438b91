/** Compares the client and the command line with a long read, which has all records in one response. */

import { Timberline } from "../../../src/client/timberline.ts";
import { formatCount } from "../../../src/wording/text.ts";
import { LOG, recordsPath, withTimberline } from "../cluster.ts";
import { fillInBatches } from "./fill.ts";
import { cliOf, compared, linesFrom, OWN_CHECKOUT, type Row, secondsOf, type Trial } from "./trial.ts";

const NDJSON = "application/x-ndjson";

export function reads({ directory, rounds, scale }: Trial): Promise<readonly Row[]> {
  const all = 1_000_000 * scale;
  const half = all / 2;
  return withTimberline(directory, {}, async ({ url }) => {
    await fillInBatches(url, LOG, all);
    const client = timed(half, () => byClient(url, half));
    const parsing = timed(half, () => byLongRead(url, half));
    const cli = timed(all, () => linesFrom([...cliOf(OWN_CHECKOUT, url), "read", LOG]));
    const curl = timed(all, () => linesFrom(["curl", "-sSf", "-H", `Accept: ${NDJSON}`, longRead(url, all)]));
    return [
      {
        figure: `read() of ${formatCount(half, "record")} / a long read with JSON.parse`,
        goal: "≤ 2",
        ...(await compared(rounds, client, parsing)),
      },
      {
        figure: `timberline read of ${formatCount(all, "record")} / curl`,
        goal: "≤ 2.3",
        ...(await compared(rounds, cli, curl)),
      },
    ];
  });
}

const longRead = (url: string, limit: number): string => `${url}${recordsPath(LOG)}?limit=${limit}`;

const timed = (expected: number, read: () => Promise<number>) => () =>
  secondsOf(async () => {
    const records = await read();
    if (records !== expected) throw new Error(`A reader got ${records} of ${expected} records`);
  });

async function byClient(url: string, until: number): Promise<number> {
  let records = 0;
  for await (const { seq } of new Timberline({ url }).log(LOG).read({ until }))
    if (seq === records) records += 1;
  return records;
}

async function byLongRead(url: string, limit: number): Promise<number> {
  const { body } = await fetch(longRead(url, limit), { headers: { Accept: NDJSON } });
  let records = 0;
  let rest = "";
  for await (const piece of body?.pipeThrough(new TextDecoderStream()) ?? []) {
    const lines = (rest + piece).split("\n");
    rest = lines.pop() ?? "";
    for (const line of lines) if (JSON.parse(line).seq === records) records += 1;
  }
  return records;
}

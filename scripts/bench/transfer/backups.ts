/** Times `timberline backup`, and `timberline restore` into a new cluster. Each runs once. */

import { stat } from "node:fs/promises";
import { join, resolve } from "node:path";
import { Timberline } from "../../../src/client/timberline.ts";
import { withCluster } from "../../../src/tools/local/cluster.ts";
import type { Runtime } from "../../../src/tools/local/runtime.ts";
import { formatCount } from "../../../src/wording/text.ts";
import { LOG } from "../cluster.ts";
import { withDirectory } from "../directory.ts";
import { processorUs } from "../processor.ts";
import { fillInBatches, fillWithLoneRecords, RECORD_BYTES } from "./fill.ts";
import { cliOf, linesFrom, OWN_CHECKOUT, type Row, secondsOf, type Trial } from "./trial.ts";

interface Timing {
  readonly seconds: number;
  /** That of the cluster alone. */
  readonly processorSeconds: number;
}

interface RoundTrip {
  readonly records: number;
  readonly fileBytes: number;
  readonly backup: Timing;
  readonly restore: Timing;
}

export async function loneRecords({ directory, scale, against }: Trial): Promise<readonly Row[]> {
  const measure = (checkout: string) => roundTrip(directory, checkout, 60_000 * scale, fillWithLoneRecords);
  const own = await measure(OWN_CHECKOUT);
  const rows = rowsOf("lone records", own);
  if (against === undefined) return rows;
  // It makes its own backup, because it may not know this one's format.
  const other = await measure(resolve(against));
  return rows.concat({
    figure: "restore of lone records: rate / the other checkout's",
    goal: "",
    measured: (other.restore.seconds / own.restore.seconds).toFixed(2),
    detail: `against ${detailOf(other, other.restore)}`,
  });
}

export async function fullBatches({ directory, scale }: Trial): Promise<readonly Row[]> {
  return rowsOf("full batches", await roundTrip(directory, OWN_CHECKOUT, 500_000 * scale, fillInBatches));
}

function rowsOf(what: string, trip: RoundTrip): readonly Row[] {
  return (["backup", "restore"] as const).map((command) => ({
    figure: `${command} of ${what}: minutes for a GB of records`,
    goal: "",
    measured: ((trip[command].seconds / 60) * (1e9 / (trip.records * RECORD_BYTES))).toFixed(1),
    detail: detailOf(trip, trip[command]),
  }));
}

const detailOf = ({ records, fileBytes }: RoundTrip, { seconds, processorSeconds }: Timing): string =>
  `${formatCount(Math.round(records / seconds), "record")} a second, each with ` +
  `${Math.round((1e6 * processorSeconds) / records)} µs in the cluster ` +
  `and ${Math.round(fileBytes / records)} B in the file`;

function roundTrip(parent: string, checkout: string, records: number, fill: typeof fillInBatches) {
  return withDirectory(parent, async (directory): Promise<RoundTrip> => {
    const file = join(directory, "bench.backup");
    const backup = await inNewCluster(directory, checkout, async (cluster) => {
      await fill(cluster.url, LOG, records);
      return timeCommand(checkout, cluster, "backup", file);
    });
    return inNewCluster(directory, checkout, async (cluster) => {
      const restore = await timeCommand(checkout, cluster, "restore", file);
      const { tail } = await new Timberline({ url: cluster.url }).log(LOG).describe();
      if (tail !== records) throw new Error(`${tail} of ${records} records were restored`);
      return { records, fileBytes: (await stat(file)).size, backup, restore };
    });
  });
}

function inNewCluster<T>(
  parent: string,
  checkout: string,
  use: (cluster: Runtime) => Promise<T>,
): Promise<T> {
  const options = { nodes: 3, port: 0, strict: false, entryPoint: join(checkout, "src/worker.ts") } as const;
  return withDirectory(parent, (data) => withCluster({ ...options, data }, use));
}

async function timeCommand(checkout: string, { url, pid }: Runtime, ...words: string[]): Promise<Timing> {
  const beforeUs = await processorUs([pid()]);
  const seconds = await secondsOf(() => linesFrom([...cliOf(checkout, url), ...words]));
  return { seconds, processorSeconds: ((await processorUs([pid()])) - beforeUs) / 1e6 };
}

import { namesIn } from "../../options.ts";
import { describeMachine, storageDirectory, warnIfBusy } from "../machine.ts";
import { printTable } from "../table.ts";
import { fullBatches, loneRecords } from "../transfer/backups.ts";
import { ingest } from "../transfer/ingest.ts";
import { reads } from "../transfer/reads.ts";
import type { Row } from "../transfer/trial.ts";

const measurements = { reads, ingest, "lone-records": loneRecords, "full-batches": fullBatches };

export const transferNames = Object.keys(measurements);

interface Options {
  readonly only: string;
  readonly rounds: number;
  readonly quick: boolean;
  readonly disk: boolean;
  readonly against?: string | undefined;
}

/** Prints how fast many records get into a cluster and out of it. */
export async function printTransfer({ only, rounds, quick, disk, against }: Options): Promise<void> {
  const names = only === "" ? transferNames : namesIn("only", only, transferNames);
  const trial = { directory: storageDirectory(disk), rounds, scale: quick ? 1 / 5 : 1, against };
  warnIfBusy();
  const rows: Row[] = [];
  for (const [name, measure] of Object.entries(measurements))
    if (names.includes(name)) rows.push(...(await measure(trial)));
  printTable(rows);
  console.log(describeMachine());
}

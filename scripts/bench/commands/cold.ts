import { join, resolve } from "node:path";
import { bundleApplication } from "../cold/isolates.ts";
import { emptyStartMs, firstRequests, storeSleepingCluster, wakeMs } from "../cold/trials.ts";
import { withDirectory } from "../directory.ts";
import { storageDirectory } from "../machine.ts";
import { median } from "../statistics.ts";
import { printTable } from "../table.ts";

/** The Worker, the leader and the nearer follower start one after the other. */
const STARTS_OF_A_WAKE = 3;

/** Milliseconds, by what was measured. */
type Round = Readonly<Record<string, number>>;

interface Version {
  readonly script: string;
  /** The storage of its sleeping cluster. */
  readonly stored: string;
  readonly rounds: Round[];
}

/** Prints what new isolates cost. `against` is another checkout, which is measured in alternating rounds. */
export function printCold(rounds: number, against: string | undefined): Promise<void> {
  return withDirectory(storageDirectory(false), async (directory) => {
    const own = await prepare(join(import.meta.dirname, "../../.."), join(directory, "own"));
    const other = against === undefined ? null : await prepare(resolve(against), join(directory, "other"));
    const versions = other === null ? [own] : [own, other];
    while (own.rounds.length < rounds) {
      const emptyMs = await emptyStartMs();
      for (const version of versions.reverse()) version.rounds.push(await measure(version, emptyMs));
    }
    printTable(Object.keys(own.rounds[0] ?? {}).map((what) => rowOf(what, own, other)));
  });
}

async function prepare(checkout: string, stored: string): Promise<Version> {
  const script = await bundleApplication(checkout);
  await storeSleepingCluster(script, stored);
  return { script, stored, rounds: [] };
}

async function measure({ script, stored }: Version, emptyMs: number): Promise<Round> {
  const { startMs, extraMs } = await firstRequests(script);
  const scriptMs = startMs - emptyMs;
  const extras = Object.entries(extraMs).map(([name, ms]) => [
    `extra processor time of the first ${name}`,
    ms,
  ]);
  return {
    ...Object.fromEntries(extras),
    "processor time of the start": scriptMs,
    "latency of an append that wakes three evicted nodes":
      STARTS_OF_A_WAKE * scriptMs + (await wakeMs(script, stored)),
  };
}

function rowOf(what: string, own: Version, other: Version | null): Record<string, string> {
  const msOf = ({ rounds }: Version): number => median(rounds.flatMap((round) => round[what] ?? []));
  const row = { median: what, ms: msOf(own).toFixed(1) };
  if (other === null) return row;
  return { ...row, "other checkout": msOf(other).toFixed(1), ratio: (msOf(own) / msOf(other)).toFixed(2) };
}

/** Which reads the shadow compares. The types make these lists complete. */

import type { LogEntry } from "../../../src/core/log/types.ts";
import type { LogView } from "../../../src/core/log/view.ts";
import type { EntryKind } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import type { Simulation } from "../replay-command.ts";

/** These write, or are about the node and not about its entries. */
type NoRead =
  | "load"
  | "assertCurrent"
  | "prepare"
  | "start"
  | "markDamaged"
  | "reset"
  | "transaction"
  | "write"
  | "collectGarbage";

type Exempt =
  // These depend on when garbage was collected. So does `producerBytes` in `usages`.
  | "size"
  | "obsoleteBytes"
  | "oldestTombstone"
  // These go with the rows of the table, and with their garbage collection.
  | "rows"
  | "check"
  | "logNameOf"
  | "lastFreeing"
  // These go with the manifest.
  | "scan"
  | "inventory"
  | "firstState"
  // These go with the handlers' watermark, and with the sweeper's own index.
  | "changes"
  | "endAt"
  | "sweeps";

export type Read = Exclude<keyof Storage | keyof LogView, "view" | NoRead | Exempt>;

/** Each read, with a simulation in which it must find something. */
const reads: Readonly<Record<Read, Simulation>> = {
  term: "core",
  entries: "core",
  configuration: "core",
  touched: "core",
  freed: "core",
  claimed: "core",
  largeLogs: "core",
  names: "core",
  heads: "core",
  usages: "core",
  incarnation: "core",
  incarnationOf: "core",
  tail: "core",
  forksOf: "core",
  forkNames: "core",
  batchAt: "core",
  batchEntries: "core",
  segments: "core",
  hasSegments: "core",
  lastBatch: "core",
  batch: "core",
  batchStoredBy: "core",
  metadataChangedAt: "core",
  keys: "core",
  steps: "splits",
  metadata: "handlers",
  listMetadata: "handlers",
  presentKeys: "handlers",
  keySizes: "handlers",
  due: "handlers",
};

const kinds: Readonly<Record<Exclude<EntryKind, "command"> | LogEntry["kind"], Simulation>> = {
  noop: "core",
  configuration: "core",
  create: "core",
  append: "core",
  alter: "core",
  delete: "core",
  archive: "core",
  metadata: "handlers",
};

const required: readonly (readonly [string, Simulation])[] = [
  ...Object.entries(reads).map(([read, simulation]) => [`shadow: read ${read}`, simulation] as const),
  ...Object.entries(kinds).map(([kind, simulation]) => [`shadow: entry ${kind}`, simulation] as const),
  ["shadow: a restart", "core"],
  ["shadow: a split", "splits"],
];

/** What the shadow must compare in a search of this simulation, and has not. `counted` is its coverage. */
export function neverCompared(simulation: Simulation, counted: Iterable<string>): readonly string[] {
  const names = new Set(counted);
  return required.flatMap(([name, where]) => (where === simulation && !names.has(name) ? name : []));
}

/** Checks the counts and indexes of handlers against the keys that they describe. */

import { isDeepStrictEqual } from "node:util";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import { handlerKeys, type MetadataFamily } from "../../../../src/handlers/rules/keys.ts";
import { handlesLog } from "../../../../src/handlers/rules/plan.ts";
import type {
  HandlerProgress,
  KeyCounts,
  Output,
  PendingWork,
} from "../../../../src/handlers/rules/state.ts";
import { continuesTransaction } from "../../../../src/log/entry-codec.ts";
import { LAYER_LOG } from "../../../../src/log/limits.ts";
import { isBeingRestored } from "../../../../src/log/state.ts";
import type { MapView } from "../../../../src/store/map/keys.ts";
import { require } from "../../checks/finding.ts";
import type { Ledger, Version } from "../../cluster/ledger.ts";
import { cursorIn, itemsOf, ReplayedMap } from "./stored.ts";

/** A shard just after a handler has written its progress. */
interface Moment {
  readonly ledger: Ledger;
  readonly handler: string;
  readonly progress: HandlerProgress;
  /** Of `LAYER_LOG`. */
  readonly version: Version;
  readonly map: MapView;
}

/** Checks the end of each transaction that these handlers have committed. Throws `Finding`. */
export function checkDerivedKeys(ledger: Ledger, handlers: readonly string[]): void {
  const replayed = new ReplayedMap(ledger);
  // The earlier versions are checked with the parent's ledger.
  for (const version of ledger.history(LAYER_LOG).filter(({ index }) => index > ledger.initializedAt))
    for (const handler of handlers) {
      const key = handlerKeys.progress(handler);
      const entry = version.metadata.get(key.key);
      if (entry?.version !== version.index) continue;
      if (hasNextPart(ledger, key.key, version.index)) continue;
      const progress = key.decode(entry.value);
      const moment = { ledger, handler, progress, version, map: replayed.at(version.index) };
      checkCounts(moment);
      checkWorkIsListed(moment);
      checkOutputsAreIndexed(moment);
    }
}

/** The cursors of a large transaction are spread over several entries with the same progress. */
function hasNextPart(ledger: Ledger, key: string, index: number): boolean {
  const entry = ledger.entries.get(index);
  const next = ledger.version(LAYER_LOG, index + 1)?.metadata.get(key);
  return entry !== undefined && continuesTransaction(entry) && next?.version === index + 1;
}

const where = ({ handler, version, ledger }: Moment): string =>
  `${handler} at ${version.index} of ${ledger.shard}`;

function checkCounts(moment: Moment): void {
  const { handler, version, progress } = moment;
  const family = handlerKeys.pending(handler);
  const waiting = Array.from(itemsOf(version, family), ([log, value]) =>
    countsOf(moment, log, family.at(log).decode(value)),
  );
  const sum = (name: keyof PendingWork["counts"]) => waiting.reduce((total, one) => total + one[name], 0);
  const due: KeyCounts = {
    letters: [...itemsOf(version, handlerKeys.letters(handler))].length,
    timers: [...itemsOf(version, handlerKeys.timers(handler))].length,
    waiting: waiting.length,
    failing: sum("failing"),
    stopped: sum("stopped"),
    replaying: sum("replaying"),
  };
  require(isDeepStrictEqual({ ...progress.counts }, due), "counts equal the keys", () =>
    `${where(moment)} has ${JSON.stringify(progress.counts)}, not ${JSON.stringify(due)}`);
}

function countsOf(moment: Moment, log: string, pending: PendingWork): PendingWork["counts"] {
  const { ledger, handler, version, map } = moment;
  // A split has taken the cursor away.
  if (ledger.pointer(log, version.index) !== null) return pending.counts;
  const cursor = cursorIn(map, handler, log);
  const retry = pending.outbox?.retry ?? cursor?.retry;
  const due = {
    failing: retry?.backoff ? 1 : 0,
    stopped: retry?.backoff === null ? 1 : 0,
    replaying: cursor?.replay ? 1 : 0,
  };
  require(isDeepStrictEqual({ ...pending.counts }, due), "counts equal the keys", () =>
    `${where(moment)}: ${log} has ${JSON.stringify([pending.counts, cursor])}`);
  return due;
}

/** A log that is in neither list would only be noticed if its leader were lost before its next append. */
function checkWorkIsListed(moment: Moment): void {
  const { ledger, handler, progress, version, map } = moment;
  const scan = progress.scans.at(-1);
  if (scan?.after !== null) return;
  for (const name of ledger.names) {
    const log = handlesLog(scan, name) ? ledger.version(name, version.index) : null;
    if (log === null || log.deleted || isBeingRestored(log)) continue;
    const position = cursorIn(map, handler, name)?.position ?? log.state.start;
    if (position >= log.records.length || ledger.pointer(name, version.index) !== null) continue;
    const isPending = version.metadata.has(handlerKeys.pending(handler).at(name).key);
    require(isPending ||
      mapKeys.unprocessed(handler).at(name).get(map) !== null, "a log with work is listed", () =>
      `${where(moment)}: ${name}`);
  }
}

function checkOutputsAreIndexed(moment: Moment): void {
  const { handler, version, map } = moment;
  const due = new Set<string>();
  const add = <T>(family: MetadataFamily<T>, outputsOf: (value: T) => readonly Output[]): void => {
    for (const [id, value] of itemsOf(version, family))
      for (const { log } of outputsOf(family.at(id).decode(value)))
        if (log !== id.split(" ")[0]) due.add(`${log} ${family.at(id).key}`);
  };
  add(handlerKeys.pending(handler), ({ outbox }) => outbox?.outputs ?? []);
  add(handlerKeys.timers(handler), ({ output }) => [output]);
  add(handlerKeys.letters(handler), ({ output }) => (output ? [output] : []));
  const indexed = [...mapKeys.waitingOutputs().ids(map)].filter((id) => id.split(" ")[2] === handler);
  require(isDeepStrictEqual(new Set(indexed), due), "waiting outputs are indexed", () =>
    `${where(moment)} has [${indexed}], not [${[...due]}]`);
}

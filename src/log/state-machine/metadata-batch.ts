/**
 * Lets one entry write metadata of many logs, as its derived changes (decision 62). An entry of its own for
 * each key would have to be encoded, checksummed, stored and decoded, and would rewrite its log's tail.
 */

import { deleteRange, type MapChange } from "../../base/map-change.ts";
import { type Index, invariant } from "../../raft/types.ts";
import { metadataChange } from "../decide-metadata.ts";
import { systemLogs } from "../limits.ts";
import { setMetadata } from "./apply.ts";
import { replacedByMetadata } from "./derived.ts";
import type { LayerKeys } from "./layer-keys.ts";
import type { MapReads } from "./reads.ts";
import { chargeMetadata, UsageChanges } from "./usage.ts";

/** A new value for a key in the metadata of the log `name`. */
export interface MetadataPut {
  readonly name: string;
  readonly key: string;
  readonly value: Uint8Array;
  /** See `SetMetadataEntry.due`. */
  readonly due: string | null;
}

/**
 * The changes that come to the same as an entry for each put. They renew no time to live.
 *
 * They must begin in the very next entry, whose index is `version`. They set the logs' usage, so they would
 * undo the charge of an append that came in between.
 */
export function metadataBatch(
  puts: readonly MetadataPut[],
  version: Index,
  view: MapReads,
  layer: LayerKeys,
): MapChange[] {
  const changes: MapChange[] = [];
  const usage = new UsageChanges(view.map);

  for (const [name, putsOfLog] of Map.groupBy(puts, (put) => put.name)) {
    const incarnation = view.incarnation(name);
    invariant(incarnation !== null && !systemLogs.includes(name), "a batch of metadata has no ordinary log");
    const subject = { incarnation, tail: view.tail(incarnation.id), view, now: 0 };
    // Each put is charged for its difference from the stored value, so a key must count only once.
    const lastPuts = new Map(putsOfLog.map((put) => [put.key, put]));

    for (const { key, value, due } of lastPuts.values()) {
      const entry = {
        ...metadataChange(subject, key, value),
        // Suppose that two keys are due at the same time. They have the same version too, so without a
        // number of its own, one would replace the other in the index, and the other would never come due.
        ...(due !== null && { due: `${due} ${changes.length}` }),
      };
      changes.push(...setMetadata(entry, version));
      changes.push(...Array.from(replacedByMetadata(entry, view.map), deleteRange));
      chargeMetadata(usage, entry, name, view, layer);
    }
  }
  return changes.concat(usage.changes);
}

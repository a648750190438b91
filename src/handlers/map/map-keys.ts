/**
 * Where handlers meet the ordered map: their keys that are no metadata entries, and the bookkeeping for those
 * that are. `log/state-machine/layer-keys.ts` lists the places that the log leaves to them.
 */

import type { MapChange } from "../../base/map-change.ts";
import { LAYER_LOG } from "../../log/limits.ts";
import type { LayerKeys } from "../../log/state-machine/layer-keys.ts";
import { layerPrefixOf, nullCodec, schema } from "../../log/state-machine/schema.ts";
import { escapedText, KeyFamily, prefixRange } from "../../log/state-machine/typed-keys.ts";
import type { LogId, SetMetadataEntry } from "../../log/types.ts";
import type { MapView } from "../../store/map/keys.ts";
import * as codecs from "../rules/codecs.ts";
import { keyKindNamed, keyTable } from "../rules/key-table.ts";
import { kindOfKey, logOfKey, parseLogKey, pendingOutputsIn } from "../rules/keys.ts";

/**
 * The handlers' keys that lie directly in the ordered map. The two indexes follow from the other keys, and
 * change with them. So they need no row in the table.
 */
export const mapKeys = {
  /** Where each handler is in a log. They lie beside its tail, so that an append changes the same page. */
  cursors: (log: LogId) => new KeyFamily(layerPrefixOf(log), escapedText, keyTable.cursor.codec),
  /**
   * The index from a log to the outputs that wait for it: its name, a space, and a key of `LAYER_LOG`.
   * Without it, erasing one customer would have to read the timers of all.
   */
  waitingOutputs: () => new KeyFamily("o/", escapedText, nullCodec),
  /** The index of the logs that have new records for a handler: see `../leader/cursors/unprocessed.ts`. */
  unprocessed: (handler: string) => new KeyFamily(`w/${handler}/`, escapedText, codecs.unprocessed),
} as const;

/** The table's columns `usage` and `erasure`, as the state machine needs them. */
export const layerKeys: LayerKeys = { payerOf, indexChanges };

function payerOf(name: string, key: string): string | null {
  const kind = kindOfKey(name, key);
  if (kind === null || keyKindNamed(kind).usage === "free") return null;
  return name === LAYER_LOG ? logOfKey(key) : name;
}

function* indexChanges({ log, key, value }: SetMetadataEntry, latest: MapView): Generator<MapChange> {
  const parsed = parseLogKey(key);
  if (parsed === null) return;

  const targetsIn = (bytes: Uint8Array | null = null): ReadonlySet<string> => {
    const targets = bytes === null ? [] : pendingOutputsIn(parsed, bytes).map((output) => output.log);
    return new Set(targets.filter((target) => target !== parsed.log));
  };
  const before = targetsIn(schema.metadata(log).at(key).get(latest)?.value);
  const after = targetsIn(value);

  const index = mapKeys.waitingOutputs();
  for (const target of before) if (!after.has(target)) yield index.at(`${target} ${key}`).delete();
  for (const target of after) if (!before.has(target)) yield index.at(`${target} ${key}`).put(null);
}

/** The keys in `LAYER_LOG` that have outputs for one log, or for those with a prefix. They may repeat. */
export function* keysWithOutputsTo(map: MapView, name: string, isPrefix: boolean): Generator<string> {
  const index = mapKeys.waitingOutputs();
  const range = prefixRange(index.at(isPrefix ? name : `${name} `).key);
  for (const id of index.ids(map, range)) yield id.slice(id.indexOf(" ") + 1);
}

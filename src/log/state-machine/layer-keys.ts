/**
 * What the state machine knows about the keys of the layer that is built on it (decision 61).
 *
 * The layer has four places. The log stores, replicates and backs up their keys without decoding them.
 *
 * | place                                 | when a log is deleted | in a split           |
 * |---------------------------------------|-----------------------|----------------------|
 * | a log's metadata under `LAYER_PREFIX` | goes with the log     | moves with the log   |
 * | the keys under `layerPrefixOf(log)`   | go with the log       | move with the log    |
 * | the metadata of `LAYER_LOG`           | stays                 | both shards get it   |
 * | the keys under `o/`, and `w/` to `z/` | stay                  | both shards get them |
 */

import type { MapChange } from "../../base/map-change.ts";
import type { MapView } from "../../store/map/keys.ts";
import type { SetMetadataEntry } from "../types.ts";

/** What a leader asks before it proposes one of the layer's metadata entries. Followers never ask. */
export interface LayerKeys {
  /** The name whose usage counts a key in the metadata of the log `name`, or null if the key is free. */
  payerOf(name: string, key: string): string | null;
  /** What an entry of `LAYER_LOG` changes in the layer's indexes. `latest` does not have the entry yet. */
  indexChanges(entry: SetMetadataEntry, latest: MapView): Iterable<MapChange>;
}

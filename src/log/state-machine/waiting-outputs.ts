/**
 * The index from a log to the outputs that wait for it in other logs' outboxes, timers and dead letters.
 * Without it, erasing one customer would have to read the timers of all.
 */

import type { MapChange } from "../../base/map-change.ts";
import { outputsIn, parseLogKey } from "../../handlers/rules/keys.ts";
import type { MapView } from "../../store/map/keys.ts";
import { HANDLERS_LOG } from "../limits.ts";
import type { SetMetadataEntry } from "../types.ts";
import { schema } from "./schema.ts";
import { prefixRange } from "./typed-keys.ts";

/** What an entry changes in the index. `latest` must not have the entry yet. */
export function* indexOutputs({ log, key, value }: SetMetadataEntry, latest: MapView): Generator<MapChange> {
  const parsed = parseLogKey(key);
  if (parsed === null || schema.names().at(HANDLERS_LOG).get(latest) !== log) return;
  const targetsIn = (bytes: Uint8Array | null = null): ReadonlySet<string> => {
    const targets = bytes === null ? [] : outputsIn(parsed, bytes).map((output) => output.log);
    return new Set(targets.filter((target) => target !== parsed.log));
  };
  const before = targetsIn(schema.metadata(log).at(key).get(latest)?.value);
  const after = targetsIn(value);
  const index = schema.waitingOutputs();
  for (const target of before) if (!after.has(target)) yield index.at(`${target} ${key}`).delete();
  for (const target of after) if (!before.has(target)) yield index.at(`${target} ${key}`).put(null);
}

/** The keys in `HANDLERS_LOG` that have outputs for one log, or for those with a prefix. They may repeat. */
export function* keysWithOutputsTo(map: MapView, name: string, isPrefix: boolean): Generator<string> {
  const index = schema.waitingOutputs();
  const range = prefixRange(index.at(isPrefix ? name : `${name} `).key);
  for (const id of index.ids(map, range)) yield id.slice(id.indexOf(" ") + 1);
}

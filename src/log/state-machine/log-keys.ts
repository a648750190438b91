/**
 * What a deletion and a split do with each kind of key that a log owns (decision 61). A kind that is added to
 * `schema.ts` does not compile until it is listed here.
 */

import type { KeyRange } from "../../base/map-change.ts";
import type { LogId } from "../types.ts";
import { layerPrefixOf, schema } from "./schema.ts";
import { prefixRange, TypedKey } from "./typed-keys.ts";

interface Lifecycle {
  /** What the deletion's entry does by itself. `derived.ts` and `cleanup.ts` free the rest when they can. */
  readonly deletion: "removes" | "keeps";
  /** Whether the key only goes to the shard of its log, or to both: see `split.ts`. */
  readonly split: "moves" | "copies";
}

type Schema = typeof schema;
type Kind =
  | keyof { [Name in keyof Schema as Parameters<Schema[Name]> extends [] ? never : Name]: true }
  | "layer";

/** The order is that of a deletion's changes, so it is a part of the format. */
const lifecycles: Readonly<Record<Kind, Lifecycle>> = {
  batches: { deletion: "keeps", split: "moves" },
  forks: { deletion: "keeps", split: "copies" },
  sweepTime: { deletion: "keeps", split: "copies" },
  tail: { deletion: "keeps", split: "copies" },
  incarnation: { deletion: "keeps", split: "copies" },
  layer: { deletion: "removes", split: "moves" },
  metadata: { deletion: "removes", split: "moves" },
  producers: { deletion: "removes", split: "moves" },
  removals: { deletion: "removes", split: "moves" },
  segments: { deletion: "keeps", split: "moves" },
};

export const removedByDeletion = rangesWhere(({ deletion }) => deletion === "removes");

export const copiedBySplit = rangesWhere(({ split }) => split === "copies");

function rangesWhere(matches: (lifecycle: Lifecycle) => boolean): (log: LogId) => readonly KeyRange[] {
  const kinds = (Object.keys(lifecycles) as Kind[]).filter((kind) => matches(lifecycles[kind]));
  return (log) => kinds.map((kind) => rangeOf(kind, log));
}

function rangeOf(kind: Kind, log: LogId): KeyRange {
  if (kind === "layer") return prefixRange(layerPrefixOf(log));
  const keys = schema[kind](log);
  return keys instanceof TypedKey ? keys.range : keys.all;
}

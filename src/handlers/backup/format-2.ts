// Converts the keys of handlers in a backup of format 2.

import { convertFormat2, convertValues } from "../../backup/format-2.ts";
import type { Section } from "../../backup/sections.ts";
import type { MapPut } from "../../base/map-change.ts";
import { encodeWith, pack, toList, unpack } from "../../base/packed.ts";
import { layerPrefixOf, schema } from "../../log/state-machine/schema.ts";
import type { LogId } from "../../log/types.ts";
import * as codecs from "../rules/codecs.ts";
import type { StepValue } from "../rules/restore.ts";
import type { FoundHandler } from "./found-handlers.ts";

/** Adds the fields without which a value of format 2 can't be decoded. */
export const withMissingFields = (sections: AsyncIterable<Section>): AsyncIterable<Section> =>
  convertFormat2(sections, (section) => convertValues(section, convertValue));

/** By the start of a metadata key. No other key has a space there. */
const missingFields = { "control ": { formerPatterns: [] }, "progress ": { stateVersion: 0 } };

function convertValue(put: MapPut, log: LogId): MapPut {
  if (put.key.startsWith(layerPrefixOf(log))) return { ...put, value: convertCursor(put.value) };
  const [key = "", entry] = schema.metadata(log).decode(put) ?? [];
  const [, missing] = Object.entries(missingFields).find(([start]) => key.startsWith(start)) ?? [];
  if (entry === undefined || missing === undefined) return put;
  const value = pack([Object.assign({}, missing, unpack(entry.value)[0])]);
  return schema
    .metadata(log)
    .at(key)
    .put({ ...entry, value });
}

/** A running replay lacks its stamp. That is the stamp of the last replay, which is the next field. */
function convertCursor(bytes: Uint8Array): Uint8Array {
  const fields = toList(unpack(bytes)[0]);
  const [replay, at] = fields.slice(5);
  return replay === null ? bytes : pack([fields.with(5, Object.assign({ at }, replay))]);
}

/**
 * Adds what format 2 did not record. It applied every call in a log, and so may the restored handler.
 * Otherwise it would stop at the first call that was waiting at the time of the backup.
 */
export function withMissingFacts(found: FoundHandler): FoundHandler {
  const { control, cursor, incarnation, values } = found;
  const { start, createdAt } = incarnation.state;
  const accepted: StepValue = ["accepted", encodeWith(codecs.accepted, { versions: [], firstCall: start })];
  const stateStart = control.hasState && createdAt >= control.from ? start : null;
  return { ...found, cursor: { ...cursor, stateStart }, values: [accepted, ...values] };
}

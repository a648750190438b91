// Converts the log's keys in a backup of format 2. `../handlers/backup/format-2.ts` has those of handlers.

import type { MapPut } from "../base/map-change.ts";
import { convertFingerprint } from "../log/early-batches.ts";
import { ownerOfKey, schema } from "../log/state-machine/schema.ts";
import type { LoggedBatch, LogId, ProducerTuple } from "../log/types.ts";
import { decodeChanges, encodeChanges } from "./changes.ts";
import type { Section } from "./sections.ts";

/** Changes a value that belongs to the log `log`. Throws `CodecError`. */
type Conversion = (put: MapPut, log: LogId) => MapPut;

/** Passes on the sections of any format, with the values of format 2 converted. */
export async function* convertFormat2(
  sections: AsyncIterable<Section>,
  convert: (section: Section) => Section = convertLogs,
): AsyncGenerator<Section> {
  let format: number | undefined;
  for await (const section of sections) {
    if (section.kind === "head") format = section.earlyFormat;
    yield format === 2 ? convert(section) : section;
  }
}

/** Applies a conversion to each value of a log in a section. */
export function convertValues(section: Section, convert: Conversion): Section {
  if (section.kind !== "changes") return section;
  const changes = decodeChanges(section.data).map((change) => {
    const log = change.kind === "put" ? ownerOfKey(change.key) : null;
    return change.kind === "put" && log !== null ? convert(change, log) : change;
  });
  return { ...section, data: encodeChanges(changes) };
}

const convertLogs = (section: Section): Section =>
  section.kind === "archived"
    ? { ...section, batches: section.batches.map(convertBatch) }
    : convertValues(section, convertValue);

function convertValue(put: MapPut, log: LogId): MapPut {
  const [batches, producers, own] = [schema.batches(log), schema.producers(log), schema.incarnation(log)];
  const batch = batches.decode(put);
  if (batch !== null) return batches.at(batch[0]).put(convertBatch(batch[1]));
  const producer = producers.decode(put);
  if (producer !== null) return producers.at(producer[0]).put(convertProducer(producer[1]));
  if (put.key !== own.key) return put;
  const { state, ...incarnation } = own.decode(put.value);
  const closedBy = state.closedBy && convertProducer(state.closedBy);
  return own.put({ ...incarnation, state: { ...state, closedBy } });
}

const convertBatch = (batch: LoggedBatch): LoggedBatch => ({
  ...batch,
  producer: batch.producer && convertProducer(batch.producer, batch.records),
});

function convertProducer<T extends Pick<ProducerTuple, "fingerprint">>(producer: T, records?: Uint8Array): T {
  const { fingerprint } = producer;
  return fingerprint ? { ...producer, fingerprint: convertFingerprint(fingerprint, records) } : producer;
}

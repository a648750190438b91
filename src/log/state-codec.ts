import {
  listOf,
  nullable,
  pack,
  toBoolean,
  toNatural,
  toPosition,
  toRaftIndex,
  toText,
  tuple,
  unpack,
} from "./packed.ts";
import type { ChangeTimes, Fork, LogState, ProducerTuple } from "./types.ts";

export const producerCodec = tuple<ProducerTuple>({ id: toText, epoch: toNatural, seq: toNatural });

const bound = nullable(toNatural);

const forkCodec = tuple<Fork>({
  source: toRaftIndex,
  sourceName: toText,
  anchor: toPosition,
  subOffset: toNatural,
  lineage: listOf(tuple({ log: toRaftIndex, until: toPosition })),
  slot: toNatural,
});

/** Most logs never change their state, and three timestamps would almost double its size. Null: all three are `createdAt`. */
type StoredState = Omit<LogState, "changedAt" | "slot" | "isPublic"> & { changedAt: ChangeTimes | null };

const stateCodec = tuple<StoredState>({
  start: toPosition,
  createdAt: toNatural,
  earliest: toPosition,
  closed: toBoolean,
  closedBy: nullable(producerCodec),
  fencingToken: nullable(toText),
  writerSeq: nullable(toText),
  contentType: nullable(toText),
  retention: tuple({ ageMs: bound, bytes: bound, records: bound }),
  ttlSeconds: bound,
  expiresAt: bound,
  fork: nullable(forkCodec),
  trimmedBytes: toNatural,
  beyond: toPosition,
  restored: nullable(tuple({ from: toText, denseFrom: nullable(toPosition), until: nullable(toPosition) })),
  archived: toPosition,
  archive: tuple({ afterBytes: bound, afterAgeMs: bound }),
  changedAt: nullable(tuple({ life: toNatural, fencingToken: toNatural, settings: toNatural })),
});

/** The place of a state's slot, which `isPublic` follows. Few states have these two, so they are stored only if they are needed. */
const slotAt = 18;

/** A log's state, as stored in its rows. */
export function encodeLogState(state: LogState): Uint8Array {
  const isAsCreated = Object.values(state.changedAt).every((at) => at === state.createdAt);
  const fields = stateCodec.write(isAsCreated ? { ...state, changedAt: null } : state);
  if (state.isPublic) return pack([...fields, state.slot ?? null, true]);
  return pack(state.slot === undefined ? fields : [...fields, state.slot]);
}

/** Decodes what `encodeLogState` gave. Throws `CodecError`. */
export function decodeLogState(bytes: Uint8Array): LogState {
  const fields = unpack(bytes);
  const state = stateCodec.read(fields);
  const slot = fields[slotAt] ?? null;
  if (slot !== null) Object.assign(state, { slot: toNatural(slot) });
  if (fields[slotAt + 1] !== undefined) Object.assign(state, { isPublic: toBoolean(fields[slotAt + 1]) });
  const { createdAt: at, changedAt } = state;
  return Object.assign(state, { changedAt: changedAt ?? { life: at, fencingToken: at, settings: at } });
}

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
import type { ChangeTimes, FencedAt, Fork, LogState, ProducerTuple } from "./types.ts";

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
type StoredState = Omit<LogState, "changedAt" | "slot" | "isPublic" | "fencedAt" | "isAutoCreated"> & {
  changedAt: ChangeTimes | null;
};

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
  changedAt: nullable(tuple({ incarnation: toNatural, fencingToken: toNatural, settings: toNatural })),
});

const fencedAtCodec = tuple<FencedAt>({ tail: toPosition, earliest: toPosition, closed: toBoolean });

/** The index of a state's slot, which the other optional fields follow. They are stored only if they are needed. */
const slotAt = 18;

/** A log's state, as stored in its rows. */
export function encodeLogState(state: LogState): Uint8Array {
  const isAsCreated = Object.values(state.changedAt).every((at) => at === state.createdAt);
  const fields = stateCodec.write(isAsCreated ? { ...state, changedAt: null } : state);
  const { slot = null, isPublic, fencedAt = null, isAutoCreated = null } = state;
  const rare = [slot, isPublic || null, fencedAt && fencedAtCodec.write(fencedAt), isAutoCreated];
  return pack([...fields, ...rare.slice(0, rare.findLastIndex((field) => field !== null) + 1)]);
}

/** Decodes what `encodeLogState` gave. Throws `CodecError`. */
export function decodeLogState(bytes: Uint8Array): LogState {
  const fields = unpack(bytes);
  const state = stateCodec.read(fields);
  const [slot = null, isPublic = null, fencedAt = null, isAutoCreated = null] = fields.slice(slotAt);
  if (slot !== null) Object.assign(state, { slot: toNatural(slot) });
  if (isPublic !== null) Object.assign(state, { isPublic: toBoolean(isPublic) });
  if (isAutoCreated !== null) Object.assign(state, { isAutoCreated: toBoolean(isAutoCreated) });
  if (fencedAt !== null) Object.assign(state, { fencedAt: fencedAtCodec.read(fencedAt) });
  const { createdAt: at, changedAt } = state;
  return Object.assign(state, {
    changedAt: changedAt ?? { incarnation: at, fencingToken: at, settings: at },
  });
}

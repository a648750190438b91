import {
  CodecError,
  pack,
  toBoolean,
  toList,
  toNatural,
  toNullable,
  toPosition,
  toRaftIndex,
  toText,
  unpack,
} from "./packed.ts";
import type {
  Ancestor,
  ArchiveRule,
  ChangeTimes,
  Fork,
  LogState,
  ProducerTuple,
  Restored,
  Retention,
} from "./types.ts";

/** A log's state, as stored in its rows. */
export function encodeLogState(state: LogState): Uint8Array {
  const { start, createdAt, earliest, closed, closedBy, fencingToken, writerSeq, fork } = state;
  const { beyond, trimmedBytes, contentType, retention, ttlSeconds, expiresAt } = state;
  const { restored, archived, archive, changedAt } = state;
  const isAsCreated = Object.values(changedAt).every((at) => at === createdAt);
  return pack([
    ...[start, createdAt, earliest, closed, closedBy && fromProducer(closedBy), fencingToken, writerSeq],
    ...[contentType, [retention.ageMs, retention.bytes, retention.records], ttlSeconds, expiresAt],
    fork && fromFork(fork),
    trimmedBytes,
    beyond,
    restored && [restored.from, restored.denseFrom, restored.until],
    archived,
    [archive.afterBytes, archive.afterAgeMs],
    // Most logs never change their state, and three timestamps would almost double the size of their state.
    isAsCreated ? null : [changedAt.life, changedAt.fencingToken, changedAt.settings],
  ]);
}

/** Decodes what `encodeLogState` gave. Throws `CodecError`. */
export function decodeLogState(bytes: Uint8Array): LogState {
  const [start, createdAt, earliest, closed, closedBy, fencingToken, writerSeq, ...settings] = unpack(bytes);
  const [contentType, retention, ttlSeconds, expiresAt, fork, ...rest] = settings;
  const [trimmedBytes, beyond, restored, archived, archive, changedAt] = rest;
  return {
    start: toPosition(start),
    createdAt: toNatural(createdAt),
    earliest: toPosition(earliest),
    closed: toBoolean(closed),
    closedBy: toNullable(closedBy, toProducer),
    fencingToken: toNullable(fencingToken, toText),
    writerSeq: toNullable(writerSeq, toText),
    contentType: toNullable(contentType, toText),
    retention: toRetention(retention),
    ttlSeconds: toNullable(ttlSeconds, toNatural),
    expiresAt: toNullable(expiresAt, toNatural),
    fork: toNullable(fork, toFork),
    trimmedBytes: toNatural(trimmedBytes),
    beyond: toPosition(beyond),
    restored: toNullable(restored, toRestored),
    archived: toPosition(archived),
    archive: toArchiveRule(archive),
    changedAt: toChangeTimes(changedAt ?? [createdAt, createdAt, createdAt]),
  };
}

function toChangeTimes(value: unknown): ChangeTimes {
  const [life, fencingToken, settings] = toList(value);
  return { life: toNatural(life), fencingToken: toNatural(fencingToken), settings: toNatural(settings) };
}

function toArchiveRule(value: unknown): ArchiveRule {
  const [afterBytes, afterAgeMs] = toList(value);
  return { afterBytes: toNullable(afterBytes, toNatural), afterAgeMs: toNullable(afterAgeMs, toNatural) };
}

function toRetention(value: unknown): Retention {
  const [ageMs, bytes, records] = toList(value).map((bound) => toNullable(bound, toNatural));
  if (ageMs === undefined || bytes === undefined || records === undefined)
    throw new CodecError("a bound of retention is missing");
  return { ageMs, bytes, records };
}

function fromFork({ source, sourceName, anchor, subOffset, lineage, slot }: Fork): readonly unknown[] {
  return [source, sourceName, anchor, subOffset, lineage.map(({ log, until }) => [log, until]), slot];
}

function toFork(value: unknown): Fork {
  const [source, sourceName, anchor, subOffset, lineage, slot] = toList(value);
  return {
    source: toRaftIndex(source),
    sourceName: toText(sourceName),
    anchor: toPosition(anchor),
    subOffset: toNatural(subOffset),
    lineage: toList(lineage).map(toAncestor),
    slot: toNatural(slot),
  };
}

function toRestored(value: unknown): Restored {
  const [from, denseFrom, until] = toList(value);
  return {
    from: toText(from),
    denseFrom: toNullable(denseFrom, toPosition),
    until: toNullable(until, toPosition),
  };
}

function toAncestor(value: unknown): Ancestor {
  const [log, until] = toList(value);
  return { log: toRaftIndex(log), until: toPosition(until) };
}

/** The fields of a producer's tuple. */
export function fromProducer({ id, epoch, seq }: ProducerTuple): readonly unknown[] {
  return [id, epoch, seq];
}

/** Decodes what `fromProducer` gave. Throws `CodecError`. */
export function toProducer(value: unknown): ProducerTuple {
  const [id, epoch, seq] = toList(value);
  return { id: toText(id), epoch: toNatural(epoch), seq: toNatural(seq) };
}

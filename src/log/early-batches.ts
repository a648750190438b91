/**
 * Recognizes the retry of a batch that was first stored under schema 1 or 2, and then restored or imported.
 *
 * A conversion can't give such a batch today's producer. Its records may be trimmed, so they can't be hashed
 * again. And its id was shared by all callers, so nobody knows whose call it was. So the conversion only
 * marks the fingerprint, and the leader describes the retry in the way of that time.
 */

import { blake3 } from "@noble/hashes/blake3.js";
import { fingerprintOf, fingerprintOfHash } from "./fingerprint.ts";
import { CALL_HEADER } from "./limits.ts";
import { BatchReader, decodeRecords, encodeRecords } from "./records.ts";
import type { ProducerTuple } from "./types.ts";

/** It replaces the start of a fingerprint, which then still passes for one in exports and restores. */
const MARK = "BLAKE3";

const marked = (fingerprint: string): string => MARK + fingerprint.slice(MARK.length);

export const isEarlyFingerprint = (fingerprint = ""): boolean => fingerprint.startsWith(MARK);

const blake3Of = (records: Uint8Array): string => fingerprintOfHash(blake3(records));

const noRecords = new Uint8Array(0);

/** Gives a producer the marked fingerprint of these records. */
export const asEarlyProducer = (producer: ProducerTuple, records: Uint8Array): ProducerTuple => ({
  ...producer,
  fingerprint: marked(blake3Of(records)),
});

/**
 * Converts a fingerprint of schema 2. That of a call covers the record as it was sent, but the leader only
 * sees what the handler's schema has made of a retry. So a call's stored `records` are hashed instead.
 */
export function convertFingerprint(fingerprint: string, records: Uint8Array = noRecords): string {
  if (isCall(records)) return marked(blake3Of(records));
  return fingerprint === blake3Of(noRecords) ? fingerprintOf(noRecords) : marked(fingerprint);
}

/** Whether a batch is from schema 2. Its exports look like later ones, so only the batch can tell. */
export function isOfSchema2({ id, fingerprint }: ProducerTuple, records: Uint8Array): boolean {
  if (isCall(records)) return id === sharedId(id);
  return fingerprint !== fingerprintOf(records) && fingerprint === blake3Of(records);
}

/** The id of a call without its owner: see `callProducerId`. Any other id is unchanged. */
export const sharedId = (id: string): string => id.replace(/,.*/, "");

/** Whether this is the id of a call by a user, or in somebody's name. */
export const hasOwner = (id: string): boolean => /,./.test(id);

/** The producer that schema 2 would have given to an append. Its calls did not name their callers. */
export function earlyProducerOf(producer: ProducerTuple, records: Uint8Array): ProducerTuple {
  const id = sharedId(producer.id);
  return asEarlyProducer({ ...producer, id }, isCall(records) ? withoutCaller(records) : records);
}

function isCall(records: Uint8Array): boolean {
  if (records.length === 0) return false;
  const reader = new BatchReader(records);
  return reader.left === 1 && reader.next() && reader.headers().some(([name]) => name === CALL_HEADER);
}

const withoutCaller = (call: Uint8Array): Uint8Array =>
  encodeRecords(
    decodeRecords(call).map((record) => ({
      ...record,
      headers: record.headers.map(([name, value]) => [
        name,
        name === CALL_HEADER ? value.replace(/ .*/s, "") : value,
      ]),
    })),
  );

/** Reads the committed state of handlers from the ledgers. */
import type { Letter } from "../../../../src/core/handlers/letters.ts";
import {
  type Control,
  decodeValue,
  type HandlerProgress,
  keys,
  type Outbox,
  type StoredCursor,
} from "../../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../../src/core/log/limits.ts";
import { hasSlot } from "../../../../src/core/log/slot.ts";
import type { Ledger, Version } from "../../splits/ledger.ts";
import type { Oracle } from "../../splits/oracle.ts";

const cache = new WeakMap<Uint8Array, unknown>();

/** Like `decodeValue`. The checks read the same values many times. */
export function decoded<T>(value: Uint8Array): T {
  if (!cache.has(value)) cache.set(value, decodeValue(value));
  return cache.get(value) as T;
}

/** The values whose keys have a prefix. */
export function valuesOf<T>(version: Version | null, prefix: string): T[] {
  const entries = [...(version?.metadata ?? [])];
  return entries.filter(([key]) => key.startsWith(prefix)).map(([, { value }]) => decoded<T>(value));
}

export const valuesIn = <T>(ledger: Ledger, prefix: string): T[] =>
  valuesOf(ledger.version(HANDLERS_LOG), prefix);

export function outboxesIn(ledger: Ledger, handler: string): readonly Outbox[] {
  const listed = valuesIn<HandlerProgress>(ledger, keys.progress(handler))[0]?.cursors ?? [];
  const stored = valuesIn<StoredCursor>(ledger, keys.cursor(handler, "")).map(({ cursor }) => cursor);
  return [...stored, ...listed.map(([, cursor]) => cursor)].flatMap(({ outbox }) => outbox ?? []);
}

/** The logs in which a handler waits for an operator, each with its position. */
export function stoppedLogs(oracle: Oracle, handler: string): ReadonlyMap<string, number> {
  const stopped = new Map<string, number>();
  for (const ledger of oracle.ledgers) {
    const [control] = valuesIn<Control>(ledger, keys.control(handler));
    const listed = new Map(valuesIn<HandlerProgress>(ledger, keys.progress(handler))[0]?.cursors);
    for (const log of ledger.names) {
      const own = ledger.version(HANDLERS_LOG)?.metadata.get(keys.cursor(handler, log));
      const { retry, position = 0 } = own ? decoded<StoredCursor>(own.value).cursor : (listed.get(log) ?? {});
      const isStopped = retry?.backoff === null && retry.resumedAt === control?.resumedAt;
      if (isStopped && ledger.pointer(log) === null) stopped.set(log, position);
    }
  }
  return stopped;
}

/** A split copies all letters. Only those in the shard of their log count. */
export function openLetters(oracle: Oracle, handler: string): readonly Letter[] {
  return oracle.ledgers.flatMap((ledger) =>
    valuesIn<Letter[]>(ledger, keys.letters(handler, ""))
      .flat()
      .filter(({ log }) => hasSlot(ledger.slots(), oracle.find(log)?.slot ?? -1)),
  );
}

/** Each letter that was ever written, closed or not. */
export function allLetters(oracle: Oracle, handler: string): readonly Letter[] {
  const prefix = keys.letters(handler, "");
  const values = new Set<Uint8Array>();
  for (const { metadata } of oracle.ledgers.flatMap((ledger) => ledger.history(HANDLERS_LOG)))
    for (const [key, { value }] of metadata) if (key.startsWith(prefix)) values.add(value);
  return Array.from(values, decoded<Letter[]>).flat();
}

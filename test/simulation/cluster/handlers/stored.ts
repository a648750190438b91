/** Reads the committed state of handlers from the ledgers. */
import type { Letter } from "../../../../src/core/handlers/letters.ts";
import { decodeValue, keys } from "../../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../../src/core/log/limits.ts";
import { hasSlot } from "../../../../src/core/log/slot.ts";
import type { Ledger } from "../../splits/ledger.ts";
import type { Oracle } from "../../splits/oracle.ts";

/** The present values whose keys have a prefix. */
export function valuesIn<T>(ledger: Ledger, prefix: string): T[] {
  const entries = [...(ledger.version(HANDLERS_LOG)?.metadata ?? [])];
  return entries.filter(([key]) => key.startsWith(prefix)).map(([, { value }]) => decodeValue<T>(value));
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
  return Array.from(values, decodeValue<Letter[]>).flat();
}

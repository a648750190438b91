/** Reads and changes a handler's dead letters. */

import { handlerKeys } from "../../rules/keys.ts";
import { type Letter, type LetterChange, reopenLetter } from "../../rules/letters.ts";
import type { Cursors } from "../cursors/cursors.ts";

export const hasDeadLetter = ({ store, handler }: Cursors, id: string): boolean =>
  store.get(handlerKeys.letters(handler).at(id)) !== null;

/**
 * The open letters whose ids have a prefix and come after `after`, in order. Shortly after a split, some may
 * belong to the other shard.
 */
export function* scanDeadLetters(
  cursors: Cursors,
  prefix: string,
  after: string | null = null,
): Generator<Letter> {
  for (const [, letter] of cursors.store.scan(handlerKeys.letters(cursors.handler), prefix, after))
    yield letter;
}

/** Opens, updates and closes letters. Must be called in a transaction of their handler. */
export function changeDeadLetters(cursors: Cursors, changes: readonly LetterChange[]): void {
  const { store, handler } = cursors;
  for (const [id, letter] of changes) {
    const key = handlerKeys.letters(handler).at(id);
    const before = store.get(key);
    if (letter === null && before === null) continue;
    if (letter === null) store.delete(key);
    else store.put(key, reopenLetter(before, letter));
    cursors.count({ letters: Number(letter !== null) - Number(before !== null) });
  }
}

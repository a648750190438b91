/** Reads and changes a handler's dead letters. */

import { hasEarlyKeys } from "../../../log/state-machine/origin.ts";
import { currentOrigin } from "../../rules/early-letters.ts";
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
  const { store, handler } = cursors;
  const { logs } = store.deps;
  for (const [, letter, version] of store.scan(handlerKeys.letters(handler), prefix, after))
    yield hasEarlyKeys(logs.map)
      ? { ...letter, epoch: currentOrigin(letter, version, logs.incarnation(letter.log)) }
      : letter;
}

/** Opens, updates and closes letters. Must be called in a transaction of their handler. */
export function changeDeadLetters(cursors: Cursors, changes: readonly LetterChange[]): void {
  const { store, handler } = cursors;
  for (const [id, letter] of changes) {
    const key = handlerKeys.letters(handler).at(id);
    const before = store.get(key);
    if (letter === null && before === null) continue;
    if (letter === null) store.delete(key);
    else store.put(key, reopenLetter(before, withEpoch(cursors, letter)));
    cursors.count({ letters: Number(letter !== null) - Number(before !== null) });
  }
}

/**
 * Keeps `currentOrigin` from judging a letter by the time of this write. Suppose that a deleted log's letter
 * is retried, and refused. It is now newer than the log that has taken the name, and would pass for its own.
 */
const withEpoch = ({ store }: Cursors, letter: Letter): Letter =>
  hasEarlyKeys(store.deps.logs.map) ? { ...letter, epoch: letter.epoch ?? letter.origin } : letter;

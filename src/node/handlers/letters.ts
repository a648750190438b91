/** Reads and changes the pages of a handler's dead letters. */

import {
  changedPage,
  type Letter,
  type LetterChange,
  letterId,
  pageOf,
} from "../../core/handlers/letters.ts";
import { encodeValue, keys } from "../../core/handlers/state.ts";
import type { Cursors } from "./cursors.ts";

const readPage = ({ store, handler }: Cursors, page: string): readonly Letter[] =>
  store.read<Letter[]>(keys.letters(handler, page))?.value ?? [];

export const hasLetter = (cursors: Cursors, id: string): boolean =>
  readPage(cursors, pageOf(id)).some((letter) => letterId(letter) === id);

/**
 * The open letters whose ids have a prefix and come after `after`, in order. It reads one page at a time.
 * Shortly after a split, some may belong to the other shard.
 */
export function* lettersIn(cursors: Cursors, prefix: string, after: string | null = null): Generator<Letter> {
  const { store, handler } = cursors;
  // A page's name without its last character sorts just before that page.
  let last = after && keys.letters(handler, pageOf(after).slice(0, -1));
  for (;;) {
    const [key] = store.keys(keys.letters(handler, prefix), 1, last);
    if (key === undefined) return;
    const page = store.read<Letter[]>(key)?.value ?? [];
    yield* page.filter((letter) => after === null || letterId(letter) > after);
    last = key;
  }
}

/** The size of the pages that these changes would write again. */
export function rewrittenBytes(cursors: Cursors, changes: readonly LetterChange[]): number {
  const pages = new Set(changes.map(([id]) => pageOf(id)));
  return [...pages].reduce((sum, page) => sum + encodeValue(readPage(cursors, page)).length, 0);
}

/** Opens, updates and closes letters. Must be called in a transaction of their handler. */
export function changeLetters(cursors: Cursors, changes: readonly LetterChange[]): void {
  for (const [page, ofPage] of Map.groupBy(changes, ([id]) => pageOf(id))) {
    const before = readPage(cursors, page);
    const after = changedPage(before, ofPage);
    if (after.length === before.length && ofPage.every(([, letter]) => letter === null)) continue;
    cursors.store.write(keys.letters(cursors.handler, page), after.length === 0 ? null : after);
    cursors.count({ letters: after.length - before.length });
  }
}

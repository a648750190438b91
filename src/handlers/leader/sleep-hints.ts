import {
  arrayOf,
  exactFields,
  exactPair,
  nullOr,
  type Readers,
  readableHints,
} from "../../base/hint-readers.ts";
import { toBoolean, toRaftIndex, toText } from "../../base/packed.ts";
import type { RetentionHints } from "./cursors/retention.ts";
import type { TermHints } from "./term.ts";

/** The layer's part of a leader's sleep hints. A hint whose meaning changes needs a new name. */
export interface HandlerHints {
  readonly handlers?: TermHints;
  readonly heldBack?: RetentionHints;
}

const readers: Readers<HandlerHints> = {
  handlers: exactFields({
    store: exactFields({
      cursors: arrayOf(exactPair(toText, nullOr(toText))),
      timers: nullOr(toText),
      results: nullOr(toText),
    }),
    postponed: arrayOf(exactPair(toText, toText)),
    declared: arrayOf(
      exactFields({ name: toText, pattern: toText, hasState: toBoolean, wasCalling: toBoolean }),
    ),
  }),
  heldBack: arrayOf(exactPair(toText, arrayOf(toRaftIndex))),
};

/** Drops the hints of handlers that this build can't read. */
export const readHandlerHints = (stored: object): HandlerHints => readableHints(readers, stored);

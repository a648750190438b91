import { isDeepStrictEqual } from "node:util";
import type { Letter } from "../../../../src/core/handlers/letters.ts";
import {
  type HandlerProgress,
  type KeyCounts,
  keys,
  type StoredCursor,
} from "../../../../src/core/handlers/state.ts";
import { HANDLERS_LOG } from "../../../../src/core/log/limits.ts";
import { require } from "../../checks/finding.ts";
import type { Ledger, Version } from "../../splits/ledger.ts";
import { decoded, valuesOf } from "./stored.ts";

/** Checks each progress entry that a handler has committed against the keys that it had at that index. */
export function checkCounts(ledger: Ledger, handler: string): void {
  for (const version of ledger.history(HANDLERS_LOG)) {
    const entry = version.metadata.get(keys.progress(handler));
    if (entry?.version !== version.index) continue;
    const { counts, cursors } = decoded<HandlerProgress>(entry.value);
    const due = countKeys(version, handler);
    const where = `${handler} at ${version.index} of ${ledger.shard}`;
    require(isDeepStrictEqual({ ...counts }, due), "counts equal the keys", () =>
      `${where} has ${JSON.stringify(counts)}, not ${JSON.stringify(due)}`);
    for (const [log] of cursors)
      require(!version.metadata.has(keys.cursor(handler, log)), "a log has one cursor", () =>
        `${where}: ${log}`);
  }
}

function countKeys(version: Version, handler: string): KeyCounts {
  const waiting = valuesOf<StoredCursor>(version, keys.cursor(handler, "")).filter(({ due }) => due !== null);
  const retries = waiting.flatMap(({ cursor }) => cursor.outbox?.retry ?? cursor.retry ?? []);
  const stopped = retries.filter(({ backoff }) => backoff === null).length;
  return {
    letters: valuesOf<Letter[]>(version, keys.letters(handler, "")).flat().length,
    timers: valuesOf(version, keys.timer(handler, "")).length,
    waiting: waiting.length,
    failing: retries.length - stopped,
    stopped,
    replaying: waiting.filter(({ cursor }) => cursor.replay !== null).length,
  };
}

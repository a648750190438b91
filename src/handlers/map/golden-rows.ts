/**
 * The handlers' part of a build's test of itself (decision 56). It covers the values that are stored as
 * lists, in which two fields could be swapped unnoticed.
 */

import { findMisreadRows, type GoldenRow, goldenRow } from "../../base/golden-row.ts";
import { pack, toBytes, unpack } from "../../base/packed.ts";
import type { TypedKey } from "../../log/state-machine/typed-keys.ts";
import { toIndex } from "../../raft/types.ts";
import { handlerBytes } from "./golden-bytes.ts";
import { mapKeys } from "./map-keys.ts";

export const misreadHandlerRows = (): readonly string[] => findMisreadRows(handlerRows(), handlerBytes);

export function handlerRows(): Readonly<Record<string, GoldenRow>> {
  const cause = { error: "e", reason: "version" } as const;
  const retry = { ...cause, since: 1, at: 2, failures: 3, attempts: 4, backoff: null, resumedAt: 5 };
  const cursor = { position: 1, notBefore: 2, lostCalls: 3, replayedAt: 4, retry, replay: null };
  return {
    cursor: goldenKey(mapKeys.cursors(toIndex(51)).at("handler"), {
      ...cursor,
      suspects: { until: 5, size: 6 },
      stateStart: 7,
    }),
    unprocessed: goldenKey(mapKeys.unprocessed("handler").at("name"), { start: 1, end: 2, timestamp: 3 }),
  };
}

/** The bytes include the key, which is a part of the format too. */
function goldenKey<T>(typed: TypedKey<T>, value: NoInfer<T>): GoldenRow {
  const encode = (one: T): Uint8Array => pack([typed.key, typed.put(one).value]);
  return goldenRow(encode, (bytes) => typed.decode(toBytes(unpack(bytes)[1])), value);
}

import { decodeLogState } from "../log/state-codec.ts";
import type { Life } from "../log/view.ts";
import { toIndex } from "../raft/types.ts";
import type { SqlCursor, SqlValue } from "./database.ts";
import { traitsOf } from "./row-kinds.ts";

export type LifeRow = [idx: number, kind: string, log: number, name: string, state: ArrayBuffer];

/** The columns that `toLives` reads. */
export const lifeColumns = "idx, kind, log, name, state";

/** The lives whose states are in these rows. */
export function toLives(rows: SqlCursor<Record<string, SqlValue>>): Life[] {
  return Array.from(rows.raw<LifeRow>(), toLife);
}

/** The life in the columns of `lifeColumns`. */
export function toLife([idx, kind, log, name, bytes]: LifeRow): Life {
  const state = decodeLogState(new Uint8Array(bytes));
  return { id: toIndex(log), name, deleted: traitsOf(kind)?.life === "ends", state, index: toIndex(idx) };
}

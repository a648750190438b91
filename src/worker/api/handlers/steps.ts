// A change that is too large for one request. Each request takes one bounded step in every shard, and its
// cursor says where each shard continues.

import { firstSlotOf, SHARDS_MAX } from "../../../core/log/slot.ts";
import { parsedText } from "../../../protocol/http/parameters.ts";
import * as z from "../../../protocol/http/zod.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { cursorOf, nameIn } from "../../http/query-and-headers.ts";
import { changeEachShard } from "./operations.ts";

/** Each position applies from its slot up to the next one. Null means that those slots are done. */
type Positions<Position> = readonly (readonly [slot: number, position: Position | null])[];

/** The `cursor` in the body of such a request. */
export function positionsCursor<Position>(position: z.ZodType<Position>) {
  const positions = z
    .array(z.tuple([z.int(), position.nullable()]))
    .min(1)
    .max(SHARDS_MAX);
  const parse = (cursor: string): Positions<Position> | null => {
    try {
      return positions.parse(JSON.parse(nameIn(cursor))) as Positions<Position>;
    } catch {
      return null;
    }
  };
  return parsedText(parse, "is not a cursor from this server")
    .optional()
    .describe("The `cursor` from the previous response.");
}

/** A shard that has split off since the last request continues where its parent was then. */
export async function stepInEachShard<Position>(
  ctx: RequestContext,
  positions: Positions<Position>,
  step: (shard: RequestContext, position: Position) => Promise<{ count: number; next: Position | null }>,
): Promise<{ count: number; cursor: string | null }> {
  // The cursor may know of a shard that this isolate does not. Its position must not get lost.
  const reached = new Map(positions);
  const counts = await changeEachShard(ctx, (there) => {
    const slot = firstSlotOf(there.shard.name);
    const position = positions.findLast(([from]) => from <= slot)?.[1] ?? null;
    if (position === null) return null;
    return step(there, position).then(({ count, next }) => {
      reached.set(slot, next);
      return count;
    });
  });
  const left = [...reached].sort(([a], [b]) => a - b);
  return {
    count: counts.reduce((sum, count) => sum + count, 0),
    cursor: left.every(([, position]) => position === null) ? null : cursorOf(JSON.stringify(left)),
  };
}

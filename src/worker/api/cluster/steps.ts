// A change that is too large for one request. Each request takes bounded steps in every shard, and its
// cursor says where each shard continues.

import { firstSlotOf, SHARDS_MAX } from "../../../log/slot.ts";
import { parsedText } from "../../../protocol/http/parameters.ts";
import { prepare } from "../../../protocol/http/prepare.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import * as z from "../../../protocol/http/zod.ts";
import { inEachShard, type RequestContext } from "../../../routing/context.ts";
import { decodeListCursor, encodeListCursor } from "../../http/query-and-headers.ts";
import { shardsKnown, statusOfCluster, withSlowNodeGrace } from "./cluster-status.ts";

/**
 * How far a request that takes many steps has come in each shard. Each position applies from its slot up to
 * the next one. Null means that those slots are done.
 */
export type ShardPositions<Position> = readonly (readonly [slot: number, position: Position | null])[];

/** The `cursor` in the body of such a request. */
export function positionsCursor<Position>(position: z.ZodType<Position>) {
  const positions = z
    .array(z.tuple([z.int(), position.nullable()]))
    .min(1)
    .max(SHARDS_MAX);
  prepare(positions);
  const parse = (cursor: string): ShardPositions<Position> | null => {
    try {
      return positions.parse(JSON.parse(decodeListCursor(cursor))) as ShardPositions<Position>;
    } catch {
      return null;
    }
  };
  return parsedText(parse, "is not a cursor from this server")
    .optional()
    .describe("The `cursor` from the previous response.");
}

/**
 * Takes the next step in each shard that is not done. A shard that has split off since the last step
 * continues where its parent was then.
 */
export async function stepInEachShard<Position, Result extends { readonly next: Position | null }>(
  ctx: RequestContext,
  positions: ShardPositions<Position>,
  step: (shard: RequestContext, position: Position) => Promise<Result>,
): Promise<{ results: readonly Result[]; positions: ShardPositions<Position> }> {
  // The cursor may know of a shard that this isolate does not, and the others may be done already.
  const known = shardsKnown(ctx).map(({ name }) => firstSlotOf(name));
  if (positions.some(([slot]) => !known.includes(slot))) await statusOfCluster(withSlowNodeGrace(ctx));
  const reached = new Map(positions);
  const results = await changeEachShard(ctx, (there) => {
    const slot = firstSlotOf(there.shard.name);
    const position = positions.findLast(([from]) => from <= slot)?.[1] ?? null;
    if (position === null) return null;
    return step(there, position).then((result) => {
      reached.set(slot, result.next);
      return result;
    });
  });
  return { results, positions: [...reached].sort(([a], [b]) => a - b) };
}

export const isFinished = (positions: ShardPositions<unknown>): boolean =>
  positions.every(([, position]) => position === null);

export const encodePositionsCursor = (positions: ShardPositions<unknown>): string | null =>
  isFinished(positions) ? null : encodeListCursor(JSON.stringify(positions));

/**
 * Makes a change in each shard. `change` returns null for a shard that needs none. Once any shard may have
 * applied the change, each failure is `outcome-unknown`: another problem would say that nothing was written.
 */
export async function changeEachShard<T>(
  ctx: RequestContext,
  change: (shard: RequestContext) => Promise<T> | null,
): Promise<readonly T[]> {
  const results: T[] = [];
  const problems: ProblemError[] = [];
  await inEachShard(ctx, async (shard) => {
    try {
      const changing = change(shard);
      if (changing !== null) results.push(await changing);
    } catch (error) {
      if (!(error instanceof ProblemError)) throw error;
      problems.push(error);
    }
  });
  const problem = problems.find(({ kind }) => kind === "outcome-unknown") ?? problems[0];
  if (problem === undefined) return results;
  if (results.length === 0) throw problem;
  const detail = `Some shards have applied the change, but not all have confirmed it (${problem.kind}).`;
  throw new ProblemError("outcome-unknown", detail, { cause: problem });
}

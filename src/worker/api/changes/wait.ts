// The wait of `GET /v1/changes`. It holds a watch in each shard, so the nodes can sleep and hibernate.

import { inEachShard, type RequestContext } from "../../../routing/context.ts";
import { openPrefixWatch } from "../../reading/open-socket.ts";
import {
  anyNode,
  askShard,
  type ChangesPage,
  type ChangesRequest,
  mergeAnswers,
  type ShardAnswer,
} from "./pass.ts";

/** If no node accepts a watch, its shard is asked again after this time. */
const POLL_MS = 1_000;

/**
 * Waits for a change after the page `empty`, which was a whole pass. The result may be empty too, for example
 * if a node has restarted. Throws what `askShard` and `mergeAnswers` throw.
 * @param context makes a context with this time limit, or with the request's own
 */
export async function awaitChanges(
  context: (timeoutMs?: number) => Promise<RequestContext>,
  { prefix, limit }: ChangesRequest,
  empty: ChangesPage,
  waitMs: number,
): Promise<ChangesPage> {
  const changed = await changedShards(await context(waitMs), prefix, empty.answers);
  const request = { prefix, limit, cursor: empty.cursor };
  const answers = await inEachShard(await context(), async (ctx) => {
    const earlier = empty.answers.find(({ shard }) => shard.name === ctx.shard.name);
    if (earlier === undefined) return askShard(ctx, request, "local");
    if (changed.length > 0 && !changed.includes(earlier)) return earlier;
    const preferred = changed.length > 0 ? earlier.node : anyNode(ctx, earlier.node);
    return askShard({ ...ctx, scope: { ...ctx.scope, preferred } }, request, "local");
  });
  return mergeAnswers(answers, request);
}

/** Waits until the context's deadline, or until some answers may be out of date, and returns those. */
async function changedShards(
  ctx: RequestContext,
  prefix: string,
  answers: readonly ShardAnswer[],
): Promise<readonly ShardAnswer[]> {
  const { world } = ctx.api;
  const watches = await Promise.all(
    answers.map(({ shard, node, index }) =>
      openPrefixWatch({ ...ctx, shard, scope: { ...ctx.scope, preferred: node } }, prefix, index),
    ),
  );
  const fired = AbortSignal.any(watches.flatMap((watch) => watch?.fired ?? []));
  const leftMs = Math.min(ctx.scope.deadline - world.now(), watches.includes(null) ? POLL_MS : Infinity);
  if (!fired.aborted && leftMs > 0) await world.sleep(leftMs, fired);
  const changed = answers.filter((_, at) => watches[at]?.fired.aborted !== false);
  for (const watch of watches) watch?.close();
  return changed;
}

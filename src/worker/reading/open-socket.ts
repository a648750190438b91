// Opens WebSockets from the Worker to a node, either to hand to a client or to wait for changes itself.

import { startInterval, startPlainTimer } from "../../isolate/timers.ts";
import { clusterNameOf } from "../../log/slot.ts";
import { toSeq } from "../../log/types.ts";
import { secretIdOf } from "../../protocol/auth/secrets.ts";
import { nullIfProblem } from "../../protocol/http/problem.ts";
import { basePathOf } from "../../protocol/platform/env.ts";
import { PING_TEXT, PONG_TEXT } from "../../protocol/sessions/messages.ts";
import {
  closeCodes,
  encodeOpening,
  initialReaderPosition,
  type ReaderPosition,
  type SocketOpening,
} from "../../protocol/sessions/protocol.ts";
import { type FoundPage, MISSING_LOG } from "../../protocol/transport/answers.ts";
import { PREFIX_WILDCARD } from "../../protocol/transport/changes.ts";
import type { RequestHeader } from "../../protocol/transport/requests.ts";
import type { Index } from "../../raft/types.ts";
import type { RequestContext } from "../../routing/context.ts";
import { keepAliveMsOf } from "../../routing/hedging.ts";
import type { Watch } from "./page-reader.ts";

/**
 * A WebSocket to the nearest node of the context's shard that accepts it. Throws the problems `no-leader`,
 * `account-limit` and `too-many-requests`.
 */
export async function openNearestSocket(
  { api, scope, shard }: RequestContext,
  opening: Omit<SocketOpening, "cluster" | "prefix" | keyof RequestHeader>,
): Promise<Response> {
  const cluster = clusterNameOf(shard.name);
  // A socket outlives its code, so it must not keep telling the shard that this code is in use.
  const { views: _, ...header } = scope.header ?? {};
  // A socket has little room. The header has the subject already, and no call comes through a socket.
  const { subject: _subject, callRate: _callRate, ...grant } = opening.grant;
  const secret = scope.secret === undefined ? {} : { secretId: secretIdOf(scope.secret) };
  const text = encodeOpening({
    ...opening,
    ...header,
    ...secret,
    grant,
    cluster,
    prefix: basePathOf(scope.env),
  });
  return api.router.socket(scope, shard, text, opening.kind === "session");
}

/**
 * Opens a watch: a live reader that delivers no records, and only signals that the log has changed since the
 * page `after`. Its socket hibernates, so the node is not billed while it waits. Null if no node accepts it.
 */
export const openWatch = (ctx: RequestContext, log: string, after: FoundPage): Promise<Watch | null> =>
  openWatchAt(ctx, initialReaderPosition(log, after, 1));

/** Like `openWatch`, for any change after an index in the shard's logs with a prefix. */
export function openPrefixWatch(ctx: RequestContext, prefix: string, after: Index): Promise<Watch | null> {
  const name = prefix + PREFIX_WILDCARD;
  return openWatchAt(ctx, {
    name,
    log: MISSING_LOG,
    next: toSeq(0),
    credit: 1,
    minIndex: after,
    stalledAt: null,
  });
}

async function openWatchAt(ctx: RequestContext, position: ReaderPosition): Promise<Watch | null> {
  // The Worker ends the wait when the token expires. Ending it at the node would cost an alarm.
  const grant = { actions: [], prefix: position.name, expiresAt: null };
  const opening = { kind: "watch", grant, protocol: null, position } as const;
  const socket = (await openNearestSocket(ctx, opening).catch(nullIfProblem))?.webSocket ?? null;
  if (socket === null) return null;
  const firing = new AbortController();
  socket.addEventListener("message", ({ data }) => data === PONG_TEXT || firing.abort(data));
  const stop = keepAlive(socket, keepAliveMsOf(ctx.scope.env), () => firing.abort("silent"));
  socket.addEventListener("close", ({ code }) =>
    firing.abort(code === closeCodes.moved ? "silent" : undefined),
  );
  socket.addEventListener("error", () => firing.abort());
  socket.accept();
  const close = (): void => {
    stop();
    socket.close(1000);
  };
  return { fired: firing.signal, close };
}

/** A node counts as silent when this many pings in a row have no answer. */
const MISSED_MAX = 2;

/**
 * Pings a node on a socket that the Worker holds, at intervals of `everyMs`. A region that hangs closes no
 * socket, so without pings a reader would wait there forever. The runtime answers without waking the node.
 * Returns a function that ends the pings.
 */
export function keepAlive(
  socket: Pick<WebSocket, "addEventListener" | "send">,
  everyMs: number,
  onSilent: () => void,
): () => void {
  let missed = 0;
  // Later answers come at the pace of the pings, however slow the link is. The first needs a whole round
  // trip, so its ping leaves as soon as the caller has accepted the socket.
  const cancelFirst = startPlainTimer(0, () => socket.send(PING_TEXT));
  const stop = (): void => {
    cancelFirst();
    stopInterval();
  };
  const stopInterval = startInterval(everyMs, () => {
    missed += 1;
    if (missed <= MISSED_MAX) return socket.send(PING_TEXT);
    stop();
    onSilent();
  });
  socket.addEventListener("message", () => {
    missed = 0;
  });
  for (const event of ["close", "error"] as const) socket.addEventListener(event, stop);
  return stop;
}

// Follows a state by server-sent events (decision 65). The Worker reads the first one, and relays the others
// from a node.
//
// A stream can outlive a deployment, and keeps the code that it began with. So it never reads a second state
// itself: its list of fields may be out of date. Where a session gets a signal, a stream ends, and its
// reader reconnects to the code that is deployed now.

import { defaultSettings } from "../../log/state.ts";
import type { Grant } from "../../protocol/auth/grant.ts";
import { stateEvent } from "../../protocol/sessions/messages.ts";
import { ONLY_READER } from "../../protocol/sessions/protocol.ts";
import { eventStream, type RelayedRequest, relayOptions } from "../../worker/api/logs/follow.ts";
import { eventsType } from "../../worker/http/event-source.ts";
import { openNearestSocket } from "../../worker/reading/open-socket.ts";

interface FollowedState extends Omit<RelayedRequest, "expiresAt"> {
  readonly grant: Grant;
  readonly handler: string;
}

/**
 * Streams a state's changes as server-sent events. `first` is the body of a plain read. Throws the problems
 * of `openNearestSocket`.
 */
export async function followState(
  followed: FollowedState,
  first: { readonly index: number; readonly ttl_s?: number },
): Promise<Response> {
  const { c, grant, handler, log } = followed;
  const headers = { ...eventsType, "Cache-Control": "no-store" };
  if (c.req.method === "HEAD") return new Response(null, { headers });

  const socket = await open(followed);
  const { expiresAt } = grant;
  const options = relayOptions({ ...followed, expiresAt }, { ...defaultSettings, ttlS: first.ttl_s ?? null });
  const events = eventStream(socket, {
    ...options,
    firstEvent: stateEvent(JSON.stringify(first)),
  });
  socket.send(
    JSON.stringify({ kind: "follow-state", reader: ONLY_READER, handler, log, after: first.index }),
  );
  return new Response(events, { headers });
}

async function open({ ctx, log, grant }: FollowedState): Promise<WebSocket> {
  const { shard, alias: slot } = ctx.api.shards.locate(ctx.shard, log);
  const alias = slot === null ? {} : { alias: { log, slot } };
  const opening = { kind: "events", grant, protocol: null, position: null, ...alias } as const;
  const { webSocket } = await openNearestSocket({ ...ctx, shard }, opening);
  if (webSocket === null) throw new Error("a node took a socket and gave none");
  return webSocket;
}

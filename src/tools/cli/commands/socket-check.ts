import type { Connection } from "../../../client/connection.ts";
import { Heartbeat, Socket, webSocketOf } from "../../../client/sessions/socket.ts";
import { type Health, warningHealth, wellHealth } from "../../../wording/health.ts";

/** Opens a session as the client does. The client falls back to HTTP, so nothing else shows a failure. */
export async function socketCheck(connection: Connection, timeoutMs: number): Promise<Health> {
  if (webSocketOf(connection.options) === null)
    return warningHealth("Skipped: this check needs Node 22 or newer.");
  // The log only selects a shard, and need not exist.
  const socket = await Socket.to(connection, "doctor", new Heartbeat(), AbortSignal.timeout(timeoutMs));
  const welcome = await socket.next();
  socket.close();
  if (welcome !== null) return wellHealth("A WebSocket reaches the cluster.");
  return warningHealth(
    "A WebSocket does not open, so clients fall back to HTTP, which costs more. Check the Worker's log, " +
      "and any middleware or proxy in front of /v1/sessions.",
  );
}

import { pingText } from "../../protocol/sessions/messages.ts";

/** A node counts as silent when this many pings in a row have no answer. */
const missedMax = 2;

/**
 * Pings a node on a socket that the Worker holds, once in `everyMs`. A region that hangs closes no socket, so only
 * this tells a reader to go elsewhere. The runtime answers without waking the node. Returns a function that ends the pings.
 */
export function keepAlive(
  socket: Pick<WebSocket, "addEventListener" | "send">,
  everyMs: number,
  onSilent: () => void,
): () => void {
  let missed = 0;
  const stop = (): void => clearInterval(timer);
  const timer = setInterval(() => {
    missed += 1;
    if (missed <= missedMax) return socket.send(pingText);
    stop();
    onSilent();
  }, everyMs);
  socket.addEventListener("message", () => {
    missed = 0;
  });
  for (const event of ["close", "error"] as const) socket.addEventListener(event, stop);
  return stop;
}

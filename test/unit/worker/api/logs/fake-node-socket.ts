import { PING_TEXT, PONG_TEXT } from "../../../../../src/protocol/sessions/messages.ts";
import type { NodeSocket } from "../../../../../src/worker/api/logs/follow.ts";

/** The Worker's end of a socket to a node. The test plays the node. */
export class FakeNodeSocket extends EventTarget implements NodeSocket {
  binaryType: NodeSocket["binaryType"] = "blob";
  /** The messages that the Worker has sent. */
  readonly sent: unknown[] = [];
  /** Whether pings get no answer. */
  hangs = false;
  closed: number | null = null;

  accept(): void {}

  send(message: string | ArrayBuffer | ArrayBufferView): void {
    if (message !== PING_TEXT) this.sent.push(JSON.parse(String(message)));
    else if (!this.hangs) this.dispatchEvent(new MessageEvent("message", { data: PONG_TEXT }));
  }

  close(code = 1005): void {
    this.closed = code;
  }

  /** The node sends a message. */
  say(text: string): void {
    this.dispatchEvent(new MessageEvent("message", { data: new TextEncoder().encode(text).buffer }));
  }

  /** The node closes the socket. */
  end(): void {
    this.dispatchEvent(new Event("close"));
  }
}

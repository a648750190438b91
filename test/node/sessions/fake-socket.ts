import { PING_TEXT, PONG_TEXT } from "../../../src/protocol/sessions/messages.ts";
import type { NodeSocket } from "../../../src/worker/api/logs/follow.ts";

/** The Worker's end of a socket to a node; the test is the node. */
export class FakeSocket extends EventTarget implements NodeSocket {
  binaryType: NodeSocket["binaryType"] = "blob";
  /** What the Worker said. */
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

  /** The node says something. */
  say(text: string): void {
    this.dispatchEvent(new MessageEvent("message", { data: new TextEncoder().encode(text).buffer }));
  }

  /** The node ends it. */
  end(): void {
    this.dispatchEvent(new Event("close"));
  }
}

import { Socket } from "../../../support/cluster/sockets.ts";
import type { Said } from "../../../support/conversation.ts";

/** A client's WebSocket, whose messages are handled one after the other. */
export class Wire extends Socket {
  #wake: () => void = () => undefined;
  #hasLeft = false;

  /** Closes when the signal aborts. */
  closeOn(signal: AbortSignal): this {
    if (signal.aborted) this.close();
    signal.addEventListener("abort", () => this.close(), { once: true });
    return this;
  }

  /**
   * Does not wait for the node to answer the close, because a node that was cut off or replaced may never do
   * that.
   */
  override close(): void {
    super.close();
    this.#hasLeft = true;
    this.#wake();
  }

  /** The messages until either side closes the connection. */
  async *messages(): AsyncGenerator<Said> {
    for (let at = 0; ; ) {
      while (at < this.said.length) yield this.said[at++];
      if (this.closed !== null || this.#hasLeft) return;
      await new Promise<void>((resolve) => {
        this.#wake = resolve;
      });
    }
  }

  protected override heard(data: unknown): void {
    super.heard(data);
    this.#wake();
  }

  protected override ended(event: { readonly code: number; readonly reason: string }): void {
    super.ended(event);
    this.#wake();
  }
}

/** The path of a session with the shard of this log. */
export const sessionPath = (log: string): string => `/v1/sessions?log=${encodeURIComponent(log)}`;

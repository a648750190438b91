import { expect } from "vitest";
import type { Timberline } from "../../../../src/client/index.ts";

/** A model that says what the test tells it. */
export class FakeModel<Piece> {
  /** One signal for each call. */
  readonly signals: AbortSignal[] = [];
  #controller: ReadableStreamDefaultController<Piece> | undefined;

  readonly ask = (signal: AbortSignal): ReadableStream<Piece> => {
    this.signals.push(signal);
    return new ReadableStream({
      start: (controller) => {
        this.#controller = controller;
        signal.addEventListener("abort", () => controller.error(signal.reason));
      },
    });
  };

  say(...pieces: readonly Piece[]): void {
    for (const piece of pieces) this.#controller?.enqueue(piece);
  }

  end(): void {
    // An abort has ended the stream already.
    if (this.signals.at(-1)?.aborted === false) this.#controller?.close();
  }

  fail(error: Error): void {
    this.#controller?.error(error);
  }

  async untilAborted(call = 0): Promise<void> {
    await expect.poll(() => this.signals[call]?.aborted).toBe(true);
  }
}

/** The values of a log's records, without keep-alives. */
export async function piecesIn(client: Timberline, log: string): Promise<unknown[]> {
  const { records } = await client.log(log).page();
  return records.map(({ json }) => json).filter((json) => json !== null);
}

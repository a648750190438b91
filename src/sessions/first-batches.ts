import type { AppendCommand } from "../log/types.ts";

/**
 * Sets `followsFirstBatch` in a session's appends to one log. A leader may refuse a batch whose request began before its producer's
 * batch 0 was stored (`predatesProducer`). A session knows the order of its batches, so its client need not wait for that answer.
 */
export class FirstBatches {
  /** When each batch 0 was answered at the latest, by epoch and producer, ms. Null: it is in the current call. */
  readonly #answeredAt = new Map<string, number | null>();

  /** The appends of the next call, whose request begins with the first of them. All earlier calls are answered by `now`. */
  flag<T extends { readonly command: AppendCommand; readonly at: number }>(
    appends: readonly T[],
    now: number,
  ): T[] {
    for (const [key, answeredAt] of this.#answeredAt) {
      if (answeredAt === null) this.#answeredAt.set(key, now);
      else if (answeredAt < (appends[0]?.at ?? now)) this.#answeredAt.delete(key);
    }
    return appends.map((append) => {
      const { command } = append;
      if (command.producer === null) return append;
      const { id, epoch, seq } = command.producer;
      const key = `${epoch} ${id}`;
      if (seq === 0) this.#answeredAt.set(key, null);
      const follows = seq > 0 && this.#answeredAt.has(key);
      return follows ? { ...append, command: { ...command, followsFirstBatch: true } } : append;
    });
  }
}

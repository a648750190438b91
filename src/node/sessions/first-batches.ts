import type { AppendCommand, ProducerTuple } from "../../core/log/types.ts";

/**
 * Sets `followsFirstBatch` in a session's appends to one log. A leader may refuse a batch whose request began
 * before its producer's batch 0 was stored (`predatesProducer`). A session knows the order of its batches, so
 * its client need not wait for that answer.
 */
export class FirstBatches {
  /** When each batch 0 was answered, by epoch and producer, ms. Infinity: it is in flight. */
  readonly #answeredAt = new Map<string, number>();

  /**
   * The appends of the next call. If it is sent again, its request may begin with the `oldest` append that
   * has no answer.
   */
  flag<T extends { readonly command: AppendCommand; readonly at: number }>(
    appends: readonly T[],
    oldest = appends[0],
  ): T[] {
    for (const [key, answeredAt] of this.#answeredAt)
      if (answeredAt < (oldest?.at ?? 0)) this.#answeredAt.delete(key);
    return appends.map((append) => {
      const { command } = append;
      const { producer } = command;
      if (producer?.seq === 0) this.#answeredAt.set(keyOf(producer), Number.POSITIVE_INFINITY);
      const follows = producer !== null && producer.seq > 0 && this.#answeredAt.has(keyOf(producer));
      return follows ? { ...append, command: { ...command, followsFirstBatch: true } } : append;
    });
  }

  /** The call with these commands is over. */
  answered(commands: readonly AppendCommand[], now: number): void {
    for (const { producer } of commands) if (producer?.seq === 0) this.#answeredAt.set(keyOf(producer), now);
  }
}

const keyOf = ({ epoch, id }: ProducerTuple): string => `${epoch} ${id}`;

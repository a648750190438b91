import type { AppendCommand, ProducerTuple } from "../../log/types.ts";

/**
 * Sets `followsFirstBatch` in a session's appends to one log.
 *
 * Suppose that a new producer sends batches 0 and 1 without waiting in between. The request for batch 1 then
 * began before the log knew the producer, so the leader may take it for a stale attempt and refuse it (see
 * `predatesProducer`). The session saw both batches arrive in order, so it vouches for batch 1 with this
 * flag.
 */
export class FirstBatches {
  /** When each batch 0 was answered, by epoch and producer. The time is Infinity while it is in flight. */
  readonly #answeredAt = new Map<string, number>();

  /**
   * Flags the appends of the next request. A retry can put them into one request with the `oldest` unanswered
   * append, whose arrival then counts as the start of the request. So a batch 0 is only forgotten if it was
   * answered before that append arrived.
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

  /** Call this when the request with these commands has ended, whether or not it succeeded. */
  answered(commands: readonly AppendCommand[], now: number): void {
    for (const { producer } of commands) if (producer?.seq === 0) this.#answeredAt.set(keyOf(producer), now);
  }
}

const keyOf = ({ epoch, id }: ProducerTuple): string => `${epoch} ${id}`;

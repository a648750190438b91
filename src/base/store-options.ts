/** The sizes and limits of a node's store (decision 50). Tests and simulations make them tiny. */

export interface LogSize {
  readonly rows: number;
  readonly bytes: number;
}

export interface StoreOptions {
  /** The largest page with more than one key. */
  readonly pageBytes: number;
  /** A step ends once it has read or written about this much. */
  readonly stepBytes: number;
  /** A larger write takes several rows. An entry is never cut. */
  readonly rowBytes: number;
  /** A batch of at least this size is stored once, in a row of its own (decision 59). */
  readonly blobBytesMin: number;
  /** How many unused rows are kept, so that they can be overwritten. */
  readonly spareRows: number;
  /** A checkpoint begins once a restart would replay this much. */
  readonly replayMax: LogSize;
  /** The same before a sleep. It is less, because a request waits for each wake. */
  readonly replayAsleepMax: LogSize;
  /** How much the log keeps beyond a checkpoint for a member that is behind (decision 53). */
  readonly catchUpMax: LogSize;
  /** The size of a chunk. A single key always fits. */
  readonly chunkBytes: number;
  /** A reader that gets no further for this long loses its pin. So does a leader that is not heard. */
  readonly pinIdleMsMax: number;
}

export const defaultStoreOptions: StoreOptions = {
  pageBytes: 32_768,
  stepBytes: 524_288,
  rowBytes: 1_950_000,
  blobBytesMin: 8_192,
  spareRows: 5_120,
  replayMax: { rows: 4_096, bytes: 8_388_608 },
  replayAsleepMax: { rows: 160, bytes: 262_144 },
  catchUpMax: { rows: 1_200_000, bytes: 1_073_741_824 },
  chunkBytes: 524_288,
  pinIdleMsMax: 60_000,
};

/**
 * - `damaged`: a checksum is wrong, or a row is missing. The node takes no further part.
 * - `unreadable`: a query did not find the records that it needs. No checksum shows that the fault is this
 *   node's, so only the query fails.
 * - `other-format`: the rows have a format that this version can't read. Nothing was written.
 * - `misuse`: the caller asked for something impossible, and nothing was written.
 */
export type StorageFault = "damaged" | "unreadable" | "other-format" | "misuse";

/** Thrown when the stored data is invalid, or when the caller asks for something impossible. */
export class StorageError extends Error {
  readonly fault: StorageFault;

  constructor(fault: StorageFault, message: string) {
    super(message);
    this.name = "StorageError";
    this.fault = fault;
  }
}

export const isFault = (error: unknown, fault: StorageFault): error is StorageError =>
  error instanceof StorageError && error.fault === fault;

/** The result of `read`, or null if it meets damage. */
export function ifIntact<T>(read: () => T): T | null {
  try {
    return read();
  } catch (error) {
    if (isFault(error, "damaged")) return null;
    throw error;
  }
}

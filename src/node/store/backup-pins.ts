/**
 * Keeps the log for backups. Each answer pins the index at which its reader will go on, for a fixed time. So
 * the log follows a backup at a distance, and a reader can also repeat what it has lost with a connection.
 */

import type { Index } from "../../core/raft/types.ts";

interface Pin {
  readonly index: Index;
  readonly expiresAt: number;
}

/** An earlier pin serves for a new one while it has this share of its time left. */
const FRESH_SHARE = 0.9;

export class BackupPins {
  #pins: readonly Pin[] = [];

  /** Like `expiresAt`, it is Infinity if there is no pin. */
  get index(): number {
    return Math.min(...this.#pins.map(({ index }) => index));
  }

  get expiresAt(): number {
    return Math.min(...this.#pins.map(({ expiresAt }) => expiresAt));
  }

  add(index: Index, now: number, ms: number): void {
    const isCovered = this.#pins.some((pin) => pin.index <= index && pin.expiresAt > now + FRESH_SHARE * ms);
    if (!isCovered) this.#pins = [...this.#pins, { index, expiresAt: now + ms }];
  }

  /** A pin gives way once it is too far behind. A slow download must never hold a shard's writes back. */
  expire(now: number, isTooFarBehind: (index: Index) => boolean): void {
    this.#pins = this.#pins.filter(({ index, expiresAt }) => now < expiresAt && !isTooFarBehind(index));
  }
}

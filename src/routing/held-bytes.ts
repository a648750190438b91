import { BODY_TIMEOUT_MS } from "../http/body.ts";
import { type Place, SMALL_BYTES } from "../http/payer.ts";
import { Shares } from "../transport/pace.ts";
import { Clock } from "../transport/time.ts";

/** The most that one tenant holds in an isolate, bytes. The largest page fits: 4 MiB of control characters are 24 MiB of JSON. */
export const HELD_BYTES_MAX = 32 * 1_048_576;

/** A place expires when it has made no progress for this time, ms. No body takes longer. */
const idleMsMax = BODY_TIMEOUT_MS;

interface Holding {
  readonly tenant: string;
  readonly drop: () => void;
  bytes: number;
  expiresAt: number;
  isClosed: boolean;
}

/**
 * Shares the memory of one isolate between tenants: bodies that have not arrived whole, and answers that are not read yet.
 * A request whose client hangs up may run no more code, not even a timer. So a request that finds no room closes the expired places.
 */
export class HeldBytes {
  readonly #shares = new Shares(HELD_BYTES_MAX);
  /** The places that hold bytes now. */
  readonly #holdings = new Set<Holding>();
  readonly #clock: Clock;

  constructor(now: () => number) {
    this.#clock = new Clock(now);
  }

  /** Opens an empty place. `drop` is called if it expires. */
  place(tenant: string, drop: () => void = () => {}): Place {
    const holding = { tenant, drop, bytes: 0, expiresAt: 0, isClosed: false };
    return { hold: (bytes) => this.#hold(holding, bytes), close: () => this.#close(holding) };
  }

  #hold(holding: Holding, bytes: number): boolean {
    if (holding.isClosed) return false;
    holding.expiresAt = this.#clock.now() + idleMsMax;
    // A larger answer would never be served.
    const counted = bytes <= SMALL_BYTES ? 0 : Math.min(bytes, HELD_BYTES_MAX);
    if (counted > holding.bytes && !this.#findRoom(holding.tenant, counted - holding.bytes)) return false;
    this.#resize(holding, counted);
    return true;
  }

  #findRoom(tenant: string, bytes: number): boolean {
    if (this.#shares.hasRoom(tenant, bytes)) return true;
    const now = this.#clock.now();
    for (const holding of this.#holdings) {
      if (holding.expiresAt > now) continue;
      this.#close(holding);
      holding.drop();
    }
    return this.#shares.hasRoom(tenant, bytes);
  }

  #close(holding: Holding): void {
    holding.isClosed = true;
    this.#resize(holding, 0);
  }

  #resize(holding: Holding, bytes: number): void {
    if (bytes === holding.bytes) return;
    this.#shares.take(holding.tenant, bytes);
    this.#shares.giveBack(holding.tenant, holding.bytes);
    holding.bytes = bytes;
    if (bytes > 0) this.#holdings.add(holding);
    else this.#holdings.delete(holding);
  }
}

import type { Context } from "hono";
import { BODY_TIMEOUT_MS } from "../http/body.ts";
import type { AppEnv } from "../http/env.ts";
import { type Place, payers, SMALL_BYTES } from "../http/payer.ts";
import { Problem } from "../http/problem.ts";
import { costMs, Pace, Shares, tenantShareOf } from "../transport/pace.ts";
import { byTimer, Clock } from "../transport/time.ts";
import type { World } from "./world.ts";

/** A request that would wait longer than this is refused, ms. */
const waitMsMax = 5_000;

/** How long a refusal is held back, ms. So a client that ignores `Retry-After` still can't ask in a tight loop. */
const refusalMs = 1_000;

/** The most bytes that are read of any body. */
const bodyBytesMax = 16_777_216;

/**
 * Shares the time and the memory of one isolate of the Worker between tenants. The nodes can't do that: many requests never reach
 * them, and an answer can be much larger than its records.
 */
export class Admission {
  readonly #world: World;
  #held: HeldBytes | null = null;
  #pace: Pace | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** Waits until the request is within the share of its tenant. Throws the problem `too-many-requests`. */
  readonly admit = async (c: Context<AppEnv>, tenant: string): Promise<void> => {
    this.#pace ??= new Pace({
      share: tenantShareOf(c.env),
      now: () => this.#world.now(),
      after: byTimer,
      seesAll: () => true,
    });
    const pace = this.#pace;
    // Each request waits by a timer of its own: the runtime ends the timers of a request whose client hangs up.
    const waitMs = pace.waitMs(tenant);
    if (waitMs > waitMsMax) {
      await this.#world.sleep(refusalMs);
      throw new Problem("too-many-requests", "This tenant sends more than its share allows.");
    }
    const bytes = Math.min(Number(c.req.header("Content-Length")) || 0, bodyBytesMax);
    pace.charge(tenant, costMs.request + bytes * costMs.byteTaken);
    // The declared length is charged at once, so that it already delays the next request. An unread body is refunded.
    if (tenant !== "")
      payers.set(c.req.raw, {
        payForBody: (more) => pace.charge(tenant, Math.max(-bytes, more || 0) * costMs.byteTaken),
        payForAnswer: (sent) => pace.charge(tenant, sent * costMs.byteSent),
        turn: () => this.#turn(pace.waitMs(tenant)),
        place: (drop) => {
          this.#held ??= new HeldBytes(() => this.#world.now());
          return this.#held.place(tenant, drop);
        },
      });
    if (waitMs === 0) return;
    c.set("heldSince", this.#world.now());
    await this.#world.sleep(waitMs);
  };

  async #turn(waitMs: number): Promise<void> {
    if (waitMs > 0) await this.#world.sleep(waitMs);
  }
}

/** The most that one tenant holds in an isolate, bytes. The largest page fits: 4 MiB of control characters are 24 MiB of JSON. */
export const HELD_BYTES_MAX = 32 * 1_048_576;

/** How long a place may make no progress before it expires, ms. No body takes longer. */
const stallMsMax = BODY_TIMEOUT_MS;

interface Holding {
  readonly tenant: string;
  readonly drop: () => void;
  bytes: number;
  expiresAt: number;
  isClosed: boolean;
}

/**
 * Shares the memory of one isolate between tenants: bodies that have not arrived whole, and answers that are not read yet. A
 * request whose client hangs up may run no more code, not even a timer. So a request that finds no room closes the expired
 * places.
 */
class HeldBytes {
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
    holding.expiresAt = this.#clock.now() + stallMsMax;
    // A larger answer counts as the limit, because otherwise it would never be served.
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

import type { Context } from "hono";
import type { AppEnv, Caller } from "../http/env.ts";
import { payers } from "../http/payer.ts";
import { Problem } from "../http/problem.ts";
import { costMs, Pace, tenantShareOf } from "../transport/pace.ts";
import { byTimer } from "../transport/time.ts";
import { HeldBytes } from "./held-bytes.ts";
import type { World } from "./world.ts";

/** A request that would wait longer than this is refused, ms. */
const waitMsMax = 5_000;

/** How long a refusal is held back, ms. So a client that ignores `Retry-After` still can't ask in a tight loop. */
const refusalMs = 1_000;

/** The most that is read of any body, bytes. */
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
  readonly admit = async (c: Context<AppEnv>, { cluster, prefix }: Caller): Promise<void> => {
    this.#pace ??= this.#open(c);
    const pace = this.#pace;
    // The token names the account, not the path: the request may be for a cluster that its token is not for.
    const tenant = prefix && `${cluster} ${prefix}`;
    // Each request waits by a timer of its own: the runtime ends the timers of a request whose client hangs up.
    const waitMs = pace.waitMs(tenant);
    if (waitMs > waitMsMax) {
      await this.#world.sleep(refusalMs);
      throw new Problem("too-many-requests", "This tenant sends more than its share allows.");
    }
    const bytes = Math.min(Number(c.req.header("Content-Length")) || 0, bodyBytesMax);
    pace.charge(tenant, costMs.request + bytes * costMs.byteTaken);
    // The length is paid at once, so that the next request waits for it. A body that is not read is paid back.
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

  #open({ env }: Context<AppEnv>): Pace {
    return new Pace({
      share: tenantShareOf(env),
      now: () => this.#world.now(),
      after: byTimer,
      seesAll: () => true,
    });
  }
}

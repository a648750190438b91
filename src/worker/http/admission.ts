import type { Context } from "hono";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { tenantQuotaOf } from "../../protocol/platform/node-options.ts";
import { costMs, RateLimiter } from "../../protocol/transport/rate-limiter.ts";
import { byTimer } from "../../protocol/transport/time.ts";
import type { Api } from "../../routing/context.ts";
import { ANONYMOUS, addressOf } from "../auth/anonymous.ts";
import { accounts, WorkingSet, workingSets } from "./account.ts";
import { heldBytesOf, type Sender } from "./held-bytes.ts";
import type { AppEnv } from "./request-context.ts";

/** A request that would wait longer than this is refused, ms. */
const WAIT_MS_MAX = 5_000;

/**
 * How long a refusal is held back, ms. So a client that ignores `Retry-After` still can't ask in a tight
 * loop.
 */
const REFUSAL_MS = 1_000;

/** The part of the anonymous readers' time that one address gets. */
const ADDRESS_SHARE = 0.25;

interface RateLimiters {
  readonly tenants: RateLimiter;
  readonly addresses: RateLimiter;
}

/**
 * Shares the time and the memory of one isolate of the Worker between tenants, and the anonymous readers'
 * part between their addresses. The nodes can't do that: many requests never reach them, and an answer can be
 * much larger than its records.
 */
export class Admission {
  readonly #api: Api;
  #limiters: RateLimiters | null = null;

  constructor(api: Api) {
    this.#api = api;
  }

  /**
   * Waits until the request is within the quota of its sender, and opens its account. Throws the problem
   * `too-many-requests`.
   */
  readonly admit = async (c: Context<AppEnv>, tenant: string): Promise<void> => {
    const { world } = this.#api;
    const held = heldBytesOf(this.#api);
    const { raw } = c.req;
    this.#limiters ??= this.#limitersFor(c.env);
    const limiters = this.#limiters;
    const address = tenant === ANONYMOUS ? addressOf(raw) : undefined;
    if (address !== undefined) {
      await this.#enter(c, limiters.addresses, address);
      // The answers to its earlier requests were charged meanwhile. A queue that is only full ends one
      // request beyond `WAIT_MS_MAX`. That must refuse nobody who has waited, or a crowd at one address would
      // get nothing.
      const requestMs = Math.ceil(costMs.request / (tenantQuotaOf(c.env) * ADDRESS_SHARE));
      if (limiters.addresses.waitMs(address) > WAIT_MS_MAX + requestMs) await this.#refuse();
    }
    await this.#enter(c, limiters.tenants, tenant);
    if (tenant === "") return;
    const sender = { tenant, address };
    workingSets.set(raw, new WorkingSet(raw, held.permit(sender)));
    accounts.set(raw, {
      payForBody: (bytes) => charge(limiters, sender, bytes * costMs.byteTaken),
      payForAnswer: (bytes) => charge(limiters, sender, bytes * costMs.byteSent),
      async throttle() {
        const ownMs = address === undefined ? 0 : limiters.addresses.waitMs(address);
        const waitMs = Math.max(ownMs, limiters.tenants.waitMs(tenant));
        if (waitMs > 0) await world.sleep(waitMs);
      },
      permit: (drop) => held.permit(sender, drop),
    });
  };

  #limitersFor(env: Env): RateLimiters {
    const quota = tenantQuotaOf(env);
    const clock = { now: () => this.#api.world.now(), after: byTimer };
    return {
      tenants: new RateLimiter({ ...clock, quota, seesAll: () => true }),
      // Even an address that is alone must leave time for the next one.
      addresses: new RateLimiter({ ...clock, quota: quota * ADDRESS_SHARE, seesAll: () => false }),
    };
  }

  /**
   * Each request waits by a timer of its own: the runtime ends the timers of a request whose client hangs up.
   */
  async #enter(c: Context<AppEnv>, limiter: RateLimiter, account: string): Promise<void> {
    const { world } = this.#api;
    const waitMs = limiter.waitMs(account);
    if (waitMs > WAIT_MS_MAX) await this.#refuse();
    limiter.charge(account, costMs.request);
    if (waitMs === 0) return;
    c.set("heldSince", world.now());
    await world.sleep(waitMs);
  }

  async #refuse(): Promise<never> {
    await this.#api.world.sleep(REFUSAL_MS);
    throw new ProblemError("too-many-requests", "This tenant sends more than its quota allows.");
  }
}

/**
 * An address that is being refused pays alone for its requests in flight. Otherwise one burst could lock out
 * all the others.
 */
function charge({ tenants, addresses }: RateLimiters, { tenant, address }: Sender, ms: number): void {
  if (address === undefined || addresses.waitMs(address) <= WAIT_MS_MAX) tenants.charge(tenant, ms);
  if (address !== undefined) addresses.charge(address, ms);
}

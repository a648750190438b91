import type { Context } from "hono";
import { costMs, RateLimiter } from "../../isolate/rate-limiter.ts";
import type { Sender } from "../../isolate/sender.ts";
import { startPlainTimer } from "../../isolate/timers.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { Env } from "../../protocol/platform/env.ts";
import { tenantQuotaOf } from "../../protocol/platform/node-options.ts";
import type { Api } from "../../routing/context.ts";
import { ANONYMOUS, clientAddressOf } from "../auth/anonymous.ts";
import { accounts, WorkingSet, workingSets } from "./account.ts";
import { type HttpSender, heldBytesOf } from "./held-bytes.ts";
import type { AppEnv } from "./request-context.ts";
import { noteRefusal } from "./unreported-refusals.ts";

/** A request that would wait longer than this is refused, in ms. */
const WAIT_MS_MAX = 5_000;

/** How long a refusal is delayed, so that a client that ignores `Retry-After` can't retry in a tight loop. */
const REFUSAL_MS = 1_000;

/** The fraction of the anonymous readers' quota that one IP address gets. */
const ADDRESS_SHARE = 0.25;

interface RateLimiters {
  readonly tenants: RateLimiter;
  /** Each address is a tenant of this limiter. */
  readonly addresses: RateLimiter;
}

/**
 * Shares the time and the memory of one isolate of the Worker between tenants and their users, and the
 * anonymous readers' part between their addresses. The nodes can't do that: many requests never reach them,
 * and a response can be much larger than its records.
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
    const address = tenant === ANONYMOUS ? clientAddressOf(raw) : undefined;
    if (address !== undefined) {
      await this.#enter(c, limiters.addresses, { tenant: address });
      // Check again, because responses to this address were charged while we waited. Allow one request of
      // slack: a full queue alone already reaches that far beyond `WAIT_MS_MAX`. Without the slack, many
      // readers behind one address would keep the queue full, and each would be refused after waiting.
      const requestMs = Math.ceil(costMs.request / (tenantQuotaOf(c.env) * ADDRESS_SHARE));
      if (limiters.addresses.waitMs({ tenant: address }) > WAIT_MS_MAX + requestMs) await this.#refuse();
    }
    const sender = { tenant, subject: c.get("subject"), address };
    await this.#enter(c, limiters.tenants, sender);
    workingSets.set(raw, new WorkingSet(raw, held.permit(sender)));
    accounts.set(raw, {
      payForBody: (bytes) => charge(limiters, sender, bytes * costMs.byteTaken),
      payForAnswer: (bytes) => charge(limiters, sender, bytes * costMs.byteSent),
      payForRecords: (count) => charge(limiters, sender, count * costMs.value),
      assertWithinQuota() {
        if (limiters.tenants.waitMs(sender) > WAIT_MS_MAX) throw overTimeQuota();
      },
      async throttle() {
        const ownMs = address === undefined ? 0 : limiters.addresses.waitMs({ tenant: address });
        const waitMs = Math.max(ownMs, limiters.tenants.waitMs(sender));
        if (waitMs > 0) await world.sleep(waitMs);
      },
      permit: (drop) => held.permit(sender, drop),
    });
  };

  #limitersFor(env: Env): RateLimiters {
    const quota = tenantQuotaOf(env);
    const clock = { now: () => this.#api.world.now(), after: startPlainTimer };
    return {
      tenants: new RateLimiter({ ...clock, quota, seesAll: () => true }),
      // Even an address that is alone must leave time for the next one.
      addresses: new RateLimiter({ ...clock, quota: quota * ADDRESS_SHARE, seesAll: () => false }),
    };
  }

  /**
   * Waits for the quota. Each request uses its own timer, because the runtime cancels a request's timers when
   * its client disconnects. With a shared timer, everyone else would then wait forever.
   */
  async #enter(c: Context<AppEnv>, limiter: RateLimiter, sender: Sender): Promise<void> {
    const { world } = this.#api;
    const waitMs = limiter.waitMs(sender);
    if (waitMs > WAIT_MS_MAX) {
      if (limiter.isBusyUser(sender)) noteRefusal(this.#api, sender);
      await this.#refuse();
    }
    limiter.charge(sender, costMs.request);
    if (waitMs === 0) return;
    c.set("heldSince", world.now());
    await world.sleep(waitMs);
  }

  async #refuse(): Promise<never> {
    await this.#api.world.sleep(REFUSAL_MS);
    throw overTimeQuota();
  }
}

const overTimeQuota = (): ProblemError =>
  new ProblemError("too-many-requests", "This user or tenant sends more than its quota allows.");

/**
 * Charges the sender. Once an address is being refused, its requests in flight are charged to it alone.
 * Otherwise its burst would use up the quota of all anonymous readers, and lock them out.
 */
function charge({ tenants, addresses }: RateLimiters, sender: HttpSender, ms: number): void {
  const { address } = sender;
  if (address === undefined || addresses.waitMs({ tenant: address }) <= WAIT_MS_MAX)
    tenants.charge(sender, ms);
  if (address !== undefined) addresses.charge({ tenant: address }, ms);
}

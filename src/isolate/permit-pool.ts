// Shares things that are held for a while, such as sockets and memory (decisions 51 and 75).

import { checkedSubtract } from "../base/soft-invariant.ts";
import { keyOfSender, type Sender } from "./sender.ts";

/** A sender, and optionally where it uses the permits. Each of these counts the same permits. */
export interface PermitHolder extends Sender {
  readonly usedIn?: { readonly handler: string; readonly log?: string };
}

/**
 * Permits (for requests, sockets, timers or bytes) that are shared by one rule: nobody takes more than they
 * leave free. So a tenant that is alone gets half. However much the others hold, the next one can take half
 * of the rest. Switches share their buffers this way (Choudhury and Hahne, "Dynamic queue length
 * thresholds", 1998).
 *
 * Suppose that the calls of a thousand tenants hang in one handler. So what that handler holds must stay free
 * too, for the others. It counts only up to an eighth of the pool. Otherwise two tenants could close a
 * handler to all the rest.
 *
 * The rule applies again within a tenant: no user takes more than the tenant's other users can still get in
 * the same place. A user who holds nothing is exempt, so many users together can use all of their tenant's
 * share.
 */
export class PermitPool {
  readonly #size: number;
  readonly #tenants = new Counts();
  readonly #users = new Counts();
  readonly #handlers = new Counts();
  readonly #logs = new Counts();
  readonly #onRefusal: ((user: Sender) => void) | undefined;
  #total = 0;

  /**
   * `alone` is the most that a single tenant can have while the others hold nothing. `onRefusal` is called
   * whenever `hasRoom` refuses a user who holds a large part of that.
   */
  constructor(alone: number, onRefusal?: (user: Sender) => void) {
    this.#onRefusal = onRefusal;
    this.#size = 2 * alone;
  }

  /** All permits that are taken. */
  get total(): number {
    return this.#total;
  }

  get free(): number {
    return this.#size - this.#total;
  }

  heldBy(tenant: string): number {
    return this.#tenants.of(tenant);
  }

  /** Whether the holder may take this much more. */
  hasRoom(holder: PermitHolder, amount: number): boolean {
    const ofUser = holder.subject === undefined ? 0 : this.#users.of(keyOfSender(holder));
    const forOtherUsers = ofUser === 0 ? 0 : ofUser + amount;
    if (this.#tenantHasRoom(holder, amount + forOtherUsers)) return true;
    if (holdsLargeShare(ofUser, this.#size / 2)) this.#onRefusal?.(holder);
    return false;
  }

  #tenantHasRoom({ tenant = "", usedIn }: PermitHolder, amount: number): boolean {
    let toLeave = this.heldBy(tenant) + amount;
    if (usedIn !== undefined) toLeave += Math.min(this.#handlers.of(usedIn.handler) + amount, this.#size / 8);
    if (usedIn?.log !== undefined) toLeave += this.#logs.of(usedIn.log) + amount;
    return toLeave <= this.free - amount;
  }

  /** The rule for things that can't be divided. It gives the last one to a newcomer. */
  hasRoomForOne(tenant: string): boolean {
    return this.heldBy(tenant) < this.free;
  }

  take(holder: PermitHolder, amount: number): void {
    const { tenant = "", subject, usedIn } = holder;
    this.#total += amount;
    this.#tenants.add(tenant, amount);
    if (subject !== undefined) this.#users.add(keyOfSender(holder), amount);
    if (usedIn !== undefined) this.#handlers.add(usedIn.handler, amount);
    if (usedIn?.log !== undefined) this.#logs.add(usedIn.log, amount);
  }

  giveBack(holder: PermitHolder, amount: number): void {
    this.take(holder, -amount);
  }
}

/**
 * Whether a refused user is to blame. Suppose that a crowd has nearly filled a tenant's share. Anna's second
 * socket is refused then, but nobody should lock her out for it.
 */
export const holdsLargeShare = (held: number, ofTenantMax: number): boolean => held > ofTenantMax / 8;

/** Permits by name. A name without any takes no memory. */
class Counts {
  readonly #held = new Map<string, number>();

  of(name: string): number {
    return this.#held.get(name) ?? 0;
  }

  add(name: string, change: number): void {
    const held = checkedSubtract(this.of(name), -change, "what a tenant holds");
    if (held > 0) this.#held.set(name, held);
    else this.#held.delete(name);
  }
}

import { lowered } from "../soft-invariant.ts";

/**
 * Places or bytes that tenants share, by one rule: a tenant never takes more than it leaves free. So a tenant alone gets half,
 * and however much the others hold, half of the rest is there for the next.
 */
export class Shares {
  readonly #size: number;
  readonly #held = new Map<string, number>();
  #total = 0;

  /** `alone`: the most that a tenant can hold while the others hold nothing. */
  constructor(alone: number) {
    this.#size = 2 * alone;
  }

  /** What all tenants hold. */
  get total(): number {
    return this.#total;
  }

  heldBy(tenant: string): number {
    return this.#held.get(tenant) ?? 0;
  }

  /** Whether a tenant may take this much more. */
  hasRoom(tenant: string, amount: number): boolean {
    return this.heldBy(tenant) + amount <= this.#size - this.#total - amount;
  }

  take(tenant: string, amount: number): void {
    this.#total += amount;
    this.#held.set(tenant, this.heldBy(tenant) + amount);
  }

  giveBack(tenant: string, amount: number): void {
    this.#total -= amount;
    const left = lowered(this.heldBy(tenant), amount, "what a tenant holds");
    if (left > 0) this.#held.set(tenant, left);
    else this.#held.delete(tenant);
  }
}

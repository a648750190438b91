/** A queue in which tenants take turns. Each tenant's items keep their order. */
export class FairQueue<Item = string> {
  /** The tenant that was served last is at the end. */
  readonly #tenants = new Map<string, Set<Item>>();
  #size = 0;

  get size(): number {
    return this.#size;
  }

  has(tenant: string): boolean {
    return this.#tenants.has(tenant);
  }

  /** The item must not be in the queue. */
  add(tenant: string, item: Item): void {
    this.#size += 1;
    this.#tenants.set(tenant, (this.#tenants.get(tenant) ?? new Set<Item>()).add(item));
  }

  /** Removes an item, and sends its tenant to the end of the line. */
  remove(tenant: string, item: Item): void {
    const items = this.#tenants.get(tenant);
    if (items?.delete(item)) this.#size -= 1;
    this.#tenants.delete(tenant);
    if (items?.size) this.#tenants.set(tenant, items);
  }

  /** The first item of each tenant. If the caller removes it, that tenant's next item follows in its turn. */
  *heads(): Generator<readonly [tenant: string, item: Item]> {
    for (const [tenant, [item]] of this.#tenants) if (item !== undefined) yield [tenant, item];
  }
}

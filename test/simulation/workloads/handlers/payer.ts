import type { HandlerRecord } from "../../../../src/handlers/runner/definition.ts";
import type { Command } from "../../bank/handler.ts";
import { require } from "../../checks/finding.ts";
import type { ClusterWorld } from "../../cluster/world.ts";

/**
 * A payment provider outside the cluster, so no restore takes it back in time. The bank pays each credit and
 * release there, with the record's id as the idempotency key.
 */
export class Payer {
  /** The record of each transfer or hold. If a restore loses it, its caller's retry is a new order. */
  readonly #orders = new Map<string, string>();
  readonly #requests: { readonly order: string; readonly key: string; readonly timestamp: number }[] = [];

  handle(log: string, { json, id: key, seq, timestamp }: HandlerRecord): void {
    const { kind, id } = json as Command;
    if (kind === "transfer" || kind === "hold") this.#orders.set(id, `${log} ${seq} ${timestamp}`);
    if (kind === "credit" || kind === "release")
      this.#requests.push({ order: `${id} at ${this.#orders.get(id)}`, key, timestamp });
  }

  /** Throws `Finding`. */
  check({ coverage }: ClusterWorld): void {
    for (const { order, key, timestamp } of this.#requests) {
      const first = this.#requests.find((other) => other.order === order || other.key === key);
      require(first?.key === key, "no order is paid twice", () => order);
      require(first?.order === order, "no payment passes for a repeat of another", () => order);
      if (first?.timestamp !== timestamp) coverage.count("bank: a restore repeated a payment");
    }
  }
}

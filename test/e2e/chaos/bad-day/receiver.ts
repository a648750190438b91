import type { RequestListener, ServerResponse } from "node:http";
import { receive } from "../../../../scripts/bench/reference/shop.ts";
import type { Shipment } from "../oracle/judge-shop.ts";

/** The shop's usual receiver, which also notes each call, and can hang for some customers. */
export class Receiver {
  /** The calls for each log of orders. */
  readonly shipments = new Map<string, Shipment[]>();
  /** The clock of the day, once that has begun. */
  now = (): number => 0;
  #hanging: readonly string[] = [];
  readonly #held: ServerResponse[] = [];

  readonly listener: RequestListener = (request, response) => {
    const [, log = "", seq] = /^\/(.+)\/(\d+)$/.exec(request.url ?? "") ?? [];
    const shipment = { seq: Number(seq), calledMs: this.now(), acceptedMs: Infinity };
    this.shipments.set(log, [...(this.shipments.get(log) ?? []), shipment]);
    response.on("finish", () => {
      if (response.statusCode < 300) shipment.acceptedMs = this.now();
    });
    if (this.#hanging.includes(log)) this.#held.push(response);
    else receive(request, response);
  };

  hang(logs: readonly string[]): void {
    this.#hanging = logs;
  }

  /** Fails the calls that still hang. Returns how many have hung in all. */
  recover(): number {
    this.#hanging = [];
    for (const response of this.#held) response.writeHead(503).end();
    return this.#held.length;
  }
}

import type { Fault } from "../../test/support/workers/monitoring/fault.ts";

/** A cluster to which all that is bad happens. */
export class Victim {
  readonly #url: string;

  constructor(url: string) {
    this.#url = url;
  }

  async #send(
    method: string,
    path: string,
    body?: unknown,
    more: Record<string, string> = {},
  ): Promise<void> {
    const headers = { "Content-Type": "application/json", ...more };
    const init = body === undefined ? { method } : { method, headers, body: JSON.stringify(body) };
    const response = await fetch(new URL(path, this.#url), init);
    await response.body?.cancel();
  }

  fault(node: number, fault: Fault): Promise<void> {
    return this.#send("POST", `/faults/${node}/${fault}`);
  }

  /** Appends the given number of records at the same time, and reads. */
  async append(count: number): Promise<void> {
    const records = [{ json: "an order" }];
    const append = () => this.#send("POST", "/v1/logs/orders/records?timeout_ms=5000", { records });
    await Promise.all(Array.from({ length: count }, append));
    await this.#send("GET", "/v1/logs/orders/records?consistency=local");
  }

  /** Appends more at once than a node takes. */
  async flood(): Promise<void> {
    const records = [{ data: "x".repeat(1_000_000) }];
    const append = () => this.#send("POST", "/v1/logs/flood/records?timeout_ms=2000", { records });
    await Promise.all(Array.from({ length: 12 }, append));
  }

  /** A consumer that stands still, handlers that fail, and a refused append. */
  async neglect(): Promise<void> {
    await this.#send("PUT", "/v1/logs/orders");
    await this.#send("PUT", "/v1/logs/flood");
    await this.#send("POST", "/v1/logs/bad/records", { records: [{ json: "bad" }] });
    await this.#send("POST", "/v1/handlers/gives-up/logs/bad/calls", { json: "bad" });
    await this.append(2);
    await this.#send("PUT", "/v1/logs/orders/consumers/slow", { position: 1 });
    for (let nth = 0; nth < 3; nth += 1)
      await this.#send("POST", "/v1/logs/orders/records?expected_seq=0", { records: [{ json: "late" }] });
  }
}

import { once } from "node:events";
import { type AddressInfo, connect, createServer, type Socket } from "node:net";

/**
 * Passes connections on to a server, and cuts each one when it has brought a number of bytes. By default that
 * is another number each time, so the cuts are anywhere in a message.
 */
export class CuttingProxy {
  readonly #server = createServer((client) => (this.isDown ? client.destroy() : this.#pass(client)));
  readonly #target: URL;
  readonly #bytesMax: number | undefined;
  #connections = 0;
  readonly #ends = new Set<() => void>();
  cuts = 0;
  /** Refuses new connections. */
  isDown = false;

  constructor(target: string, bytesMax?: number) {
    this.#bytesMax = bytesMax;
    this.#target = new URL(target);
  }

  async start(): Promise<string> {
    this.#server.listen(0, "127.0.0.1");
    await once(this.#server, "listening");
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  cutAll(): void {
    for (const end of this.#ends) end();
  }

  stop(): void {
    this.#server.close();
  }

  #pass(client: Socket): void {
    const server = connect(Number(this.#target.port), this.#target.hostname);
    this.#connections += 1;
    let left = this.#bytesMax ?? 300 + ((this.#connections * 37_907) % 131_072);
    const end = (): void => {
      client.destroy();
      server.destroy();
    };
    this.#ends.add(end);
    server.on("data", (bytes) => {
      client.write(bytes.subarray(0, left));
      left -= bytes.length;
      if (left > 0) return;
      this.cuts += 1;
      client.end();
      server.destroy();
    });
    client.on("data", (bytes) => server.write(bytes));
    for (const socket of [client, server]) socket.on("error", end);
    client.on("close", end);
    server.on("end", end);
  }
}

import { Agent, request } from "node:http";
import { ISOLATE_HEADER, REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { recordsPath } from "../cluster.ts";
import type { Arrival, Producer } from "./workload.ts";

/** A caller hangs up after this time, as the package's client does. */
const TIMEOUT_MS = 15_000;

/** workerd closes a connection after five idle seconds. A request that crossed that close would fail. */
const IDLE_MS = 2_000;

export interface Answer {
  /** The kind of problem, or why there was no response. Null for a success. */
  readonly failure: string | null;
  readonly retryAfterS: number | null;
  /** The position of the record, if an append was acknowledged. */
  readonly seq: number | null;
}

/**
 * Sends each request once, through its producer's isolate. It opens another connection whenever all are busy,
 * so no request waits for an earlier one. It uses `node:http`, which costs much less than `fetch`.
 */
export class Sender {
  readonly #agent = new Agent({ keepAlive: true, maxFreeSockets: Infinity, timeout: IDLE_MS });
  readonly #url: string;
  readonly #usesClient: boolean;

  /** With `usesClient`, orders go to the shop's own route, where the Worker's `client` retries them. */
  constructor(url: string, usesClient: boolean) {
    this.#url = url;
    this.#usesClient = usesClient;
  }

  append({ producer, log, order }: Omit<Arrival, "atMs">): Promise<Answer> {
    const name = encodeURIComponent(log);
    if (this.#usesClient) return this.#send(producer, "POST", `/shop/${name}`, order);
    return this.#send(producer, "POST", recordsPath(name), { records: [{ json: order }] });
  }

  create(producer: Producer, log: string, settings: object): Promise<Answer> {
    return this.#send(producer, "PUT", `/v1/logs/${encodeURIComponent(log)}`, settings);
  }

  close(): void {
    this.#agent.destroy();
  }

  #send({ id, region }: Producer, method: string, path: string, json: object): Promise<Answer> {
    const { promise, resolve } = Promise.withResolvers<Answer>();
    const fail = ({ code, message }: NodeJS.ErrnoException): void =>
      resolve({ failure: code ?? message, retryAfterS: null, seq: null });
    const headers = { "Content-Type": "application/json", [REGION_HEADER]: region, [ISOLATE_HEADER]: id };
    const sent = request(this.#url + path, { method, headers, agent: this.#agent }, (response) => {
      let body = "";
      response.on("data", (chunk) => {
        body += chunk;
      });
      response.on("end", () =>
        resolve(answerOf(response.statusCode ?? 0, body, response.headers["retry-after"])),
      );
      response.on("error", fail);
    });
    const timer = setTimeout(() => sent.destroy(new Error("unanswered")), TIMEOUT_MS);
    sent.on("error", fail).end(JSON.stringify(json));
    return promise.finally(() => clearTimeout(timer));
  }
}

function answerOf(status: number, body: string, retryAfter: string | undefined): Answer {
  const failure = status < 300 ? null : (/problems\/([\w-]+)/.exec(body)?.[1] ?? `status ${status}`);
  const seq = failure === null ? (JSON.parse(body).start ?? null) : null;
  return { failure, seq, retryAfterS: retryAfter === undefined ? null : Number(retryAfter) };
}

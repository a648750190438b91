import { randomUUID } from "node:crypto";
import { pause } from "../../../src/client/pause.ts";
import { Timberline } from "../../../src/client/timberline.ts";
import { ISOLATE_HEADER, REGION_HEADER } from "../../../src/tools/distance/protocol.ts";
import { recordsPath } from "../cluster.ts";
import { RECORD } from "../works.ts";

/** The pause before a retry. It is short and fixed, so that the time of a request is the cluster's. */
export const RETRY_MS = 25;

/** A client in a region. Its first request starts an isolate of the Worker that no other client uses. */
export class Client {
  readonly region: string;
  readonly signal: AbortSignal;
  /** The package's client, in the same place. */
  readonly library: Timberline;
  /** Creates another one, which shares no session with it. */
  readonly newLibrary: () => Timberline;
  /** How often an append ended as `outcome-unknown`. */
  unknown = 0;
  readonly #url: string;
  readonly #headers: Readonly<Record<string, string>>;
  readonly #Socket: typeof WebSocket;

  constructor(url: string, region: string, signal = new AbortController().signal) {
    const headers = { [REGION_HEADER]: region, [ISOLATE_HEADER]: randomUUID() };
    const note = (text: string) => this.#note(text);
    this.region = region;
    this.signal = signal;
    this.#url = url;
    this.#headers = headers;
    this.#Socket = class extends WebSocket {
      constructor(address: string | URL, protocols: string | string[] = []) {
        // Unlike a browser's WebSocket, that of Node takes headers.
        super(address, { protocols, headers } as never);
        this.addEventListener("message", ({ data }) => note(String(data)));
      }
    };
    this.newLibrary = () => new Timberline({ url, headers: () => headers, WebSocket: this.#Socket });
    this.library = this.newLibrary();
  }

  /** Repeats a request until it is served. A refusal throws an error whose `cause` is its status. */
  async open(path: string, init: RequestInit = {}): Promise<Response> {
    const headers = { ...this.#headers, ...init.headers };
    for (;;) {
      const response = await fetch(this.#url + path, {
        ...init,
        headers,
        signal: AbortSignal.any([this.signal]),
      }).catch(() => null);
      if (response?.ok) return response;
      const [status, text] = [response?.status ?? 503, (await response?.text()) ?? ""];
      if (status < 500 && status !== 429) throw new Error(`${path}: ${text}`, { cause: status });
      if (init.method === "POST") this.#note(text);
      await pause(RETRY_MS, this.signal);
    }
  }

  async ask(path: string, init?: RequestInit): Promise<string> {
    return (await this.open(path, init)).text();
  }

  create(log: string): Promise<string> {
    return this.ask(`/v1/logs/${log}`, { method: "PUT" });
  }

  /** Returns the sequence number of the record. */
  async append(log: string, headers: Readonly<Record<string, string>> = {}): Promise<number> {
    return JSON.parse(await this.ask(recordsPath(log), { method: "POST", body: RECORD, headers })).start;
  }

  read(log: string, consistency = "linearizable"): Promise<string> {
    return this.ask(`${recordsPath(log)}?from=-1&consistency=${consistency}`);
  }

  socket(path: string): WebSocket {
    return new this.#Socket(this.#url.replace("http", "ws") + path);
  }

  #note(answer: string): void {
    if (answer.includes("/outcome-unknown")) this.unknown += 1;
  }
}

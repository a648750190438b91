import { formatOffset, parseOffset } from "../../../../src/protocol/http/stream-offset.ts";
import { waitMsOf } from "../../../../src/routing/node-rpcs.ts";
import { socketIn } from "../../../simulation/platform/socket.ts";
import { type Answered, Harness, type Vars, withoutWait } from "../api/harness.ts";
import { expectDocumented } from "./documented.ts";

type Headers = Record<string, string>;

/** A `Harness` with the requests of the Durable Streams API. */
export class Streams extends Harness {
  /**
   * What other clients do while a reader waits. Each action ends one wait, and is over before the next read.
   */
  readonly meanwhile: (() => Promise<unknown>)[] = [];

  constructor(vars?: Vars) {
    super(vars);
    const ask = this.nodes.ask.bind(this.nodes);
    this.nodes.ask = async (address, request, options) => {
      const action = waitMsOf(request) > 0 && this.meanwhile.shift();
      if (!action) return ask(address, request, options);
      await action();
      // A follower learns of the commit only with a later heartbeat.
      if (address.id !== this.cluster.leader()) this.cluster.pass(1_000);
      return ask(address, withoutWait(request), options);
    };
    const open = this.nodes.socket.bind(this.nodes);
    this.nodes.socket = async (address, opening) => {
      const response = await open(address, opening);
      // A watch fires at once if others have something to do. They do it when the node is asked.
      if (this.meanwhile.length > 0) socketIn(response)?.receive("changed");
      return response;
    };
  }

  put(name: string, headers: Headers = {}, body?: BodyInit): Promise<Answered> {
    return this.#send("PUT", name, headers, body);
  }

  post(name: string, body: BodyInit, headers: Headers = { "Content-Type": "text/plain" }): Promise<Answered> {
    return this.#send("POST", name, headers, body);
  }

  close(name: string, headers: Headers = {}): Promise<Answered> {
    return this.#send("POST", name, { "Stream-Closed": "true", ...headers });
  }

  get(name: string, query = "", headers: Headers = {}): Promise<Answered> {
    return this.#send("GET", `${name}${query}`, headers);
  }

  head(name: string, headers: Headers = {}): Promise<Answered> {
    return this.#send("HEAD", name, headers);
  }

  async #send(method: string, name: string, headers: Headers, body?: BodyInit): Promise<Answered> {
    // The platform would add the type of plain text to a string by itself.
    const sent = typeof body === "string" ? new TextEncoder().encode(body) : body;
    const init = sent === undefined ? { headers } : { headers, body: sent, duplex: "half" };
    const path = `/v1/stream/${name}`;
    const answer = await this.send(method, path, init as RequestInit);
    await expectDocumented(method, path, answer);
    return answer;
  }
}

export const plain = { "Content-Type": "text/plain" };
export const json = { "Content-Type": "application/json" };
export const bytes = { "Content-Type": "application/octet-stream" };

/** The query of a read from a position on. */
export const from = (seq: number, more = ""): string => `?offset=${formatOffset(seq)}${more}`;

/** What an answer says about the end of a stream, or of a page. */
export function endOf({ status, headers }: Answered) {
  const next = headers.get("Stream-Next-Offset");
  return {
    status,
    next: next === null ? null : (parseOffset(next)?.seq ?? null),
    upToDate: headers.get("Stream-Up-To-Date") === "true",
    closed: headers.get("Stream-Closed") === "true",
  };
}

import type { Said } from "../../sockets/conversation.ts";
import { sessionPath, Wire } from "../clients/wire.ts";
import type { LiveReaderPlan } from "../world/plan.ts";
import type { Connect, Observer } from "./form.ts";
import { locationHeaders, recordsUrl, seenOf } from "./native-queries.ts";

/** The number of a session's live reader. A socket's only live reader has the number 0. */
const sessionReader = 7;

/** How to ask for a live reader over a WebSocket. */
interface Asking {
  readonly reader: number;
  open(url: string, from: number | "earliest" | "tail"): Wire;
  /** The first message. */
  ask(from: number | "earliest" | "tail"): unknown;
}

function socketOf(plan: LiveReaderPlan): Asking {
  return {
    reader: 0,
    open: (url, from) =>
      new Wire(url, pathOf(recordsUrl(plan, url, { from: String(from) })), locationHeaders(plan)),
    ask: () => ({ kind: "ping" }),
  };
}

function sessionOf(plan: LiveReaderPlan): Asking {
  const { log, credit } = plan;
  return {
    reader: sessionReader,
    open: (url) => new Wire(url, sessionPath(log.name), locationHeaders(plan)),
    ask: (from) => ({ kind: "follow", reader: sessionReader, log: log.name, from, credit }),
  };
}

const pathOf = ({ pathname, search }: URL): string => pathname + search;

/** Follows over WebSockets. Gives credit back in portions, and continues from `next`. */
export function followSockets(plan: LiveReaderPlan, observer: Observer): Connect {
  const asking = plan.form === "session" ? sessionOf(plan) : socketOf(plan);
  let next: number | null = null;
  return async (url, signal) => {
    const from = next ?? plan.from;
    const wire = asking.open(url, from).closeOn(signal);
    const credit = new Credit(wire, asking.reader, plan.credit);
    let isFirst = true;
    for await (const said of wire.messages()) {
      if (signal.aborted) break;
      if (isFirst) wire.say(asking.ask(from));
      isFirst = false;
      if (said.reader !== asking.reader) continue;
      next = take(said, next, observer, credit);
      if (["error", "unreadable", "moved"].includes(said.kind)) break;
    }
    wire.close();
  };
}

/** Returns the next record to read. */
function take(said: Said, before: number | null, observer: Observer, credit: Credit): number | null {
  switch (said.kind) {
    case "following":
      credit.begins(said.credit);
      if (before === null) observer.begins(said.next);
      else if (before !== said.next) observer.fault(`asked for ${before}, and was to get ${said.next}`);
      return said.next;
    case "records":
      if (credit.left <= 0) observer.fault(`got records with a credit of ${credit.left}`);
      for (const record of said.records) observer.see(seenOf(record));
      credit.take(said.bytes);
      return said.next;
    case "closed":
      observer.ends();
      return before;
    default:
      return before;
  }
}

/** The credit, as the client knows it. The node can't know of more. */
class Credit {
  left = 0;
  readonly #wire: Wire;
  readonly #reader: number;
  readonly #portion: number;
  #taken = 0;

  constructor(wire: Wire, reader: number, portion: number) {
    this.#wire = wire;
    this.#reader = reader;
    this.#portion = portion;
  }

  begins(bytes: number): void {
    this.left = bytes;
  }

  take(bytes: number): void {
    this.left -= bytes;
    this.#taken += bytes;
    if (this.#taken < this.#portion) return;
    this.#wire.say({ kind: "credit", reader: this.#reader, bytes: this.#taken });
    this.left += this.#taken;
    this.#taken = 0;
  }
}

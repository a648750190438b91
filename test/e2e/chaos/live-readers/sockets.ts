import type { Said } from "../../../support/conversation.ts";
import { sessionPath, Wire } from "../clients/wire.ts";
import type { LiveReaderPlan } from "../world/plan.ts";
import type { Connect, Observer } from "./form.ts";
import { locationHeaders, seenOf } from "./native-queries.ts";

const reader = 7;

/** Follows in a session of its own. Gives credit back in portions, and continues from `next`. */
export function followSockets(plan: LiveReaderPlan, observer: Observer): Connect {
  let next: number | null = null;
  return async (url, signal) => {
    const from = next ?? plan.from;
    const wire = new Wire(url, sessionPath(plan.log.name), locationHeaders(plan)).closeOn(signal);
    const credit = new Credit(wire, plan.credit);
    for await (const said of wire.messages()) {
      if (signal.aborted) break;
      if (said.kind === "welcome")
        wire.say({ kind: "follow", reader, log: plan.log.name, from, credit: plan.credit });
      if (said.reader !== reader) continue;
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
  readonly #portion: number;
  #taken = 0;

  constructor(wire: Wire, portion: number) {
    this.#wire = wire;
    this.#portion = portion;
  }

  begins(bytes: number): void {
    this.left = bytes;
  }

  take(bytes: number): void {
    this.left -= bytes;
    this.#taken += bytes;
    if (this.#taken < this.#portion) return;
    this.#wire.say({ kind: "credit", reader, bytes: this.#taken });
    this.left += this.#taken;
    this.#taken = 0;
  }
}

import { Timberline } from "../../../../src/client/index.ts";
import type { LiveReaderPlan } from "../world/plan.ts";
import type { Connect, Observer } from "./form.ts";
import { type NativeRecord, seenOf } from "./native-queries.ts";

/** The client of each run. All its readers share it, and so its sessions. */
const clients = new WeakMap<object, Timberline>();

/** Follows through the real client, which reconnects by itself. */
export function followByClient(plan: LiveReaderPlan, observer: Observer, run: object): Connect {
  let next = 0;
  observer.begins(next);
  return async (url, signal) => {
    const client = clients.get(run) ?? new Timberline({ url });
    clients.set(run, client);
    for await (const record of client.log(plan.log.name).tail({ from: next, signal })) {
      next = record.seq + 1;
      observer.see(seenOf(record as NativeRecord));
    }
    observer.ends();
  };
}

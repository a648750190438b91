/** Handlers whose records can ask them to misbehave: see `../handlers/noisy-tenants.ts`. */
import { client, type HandlerRecord, handle } from "../../../src/index.ts";
import type { AccountCommand } from "./account-command.ts";

const state = { records: 0, notes: [] as { id: number }[] };

export function declareAccounts(): void {
  for (const name of ["accounts", "mail"])
    handle(name, { logs: `*/${name}/*`, state }, async (record: HandlerRecord<AccountCommand>, context) => {
      const { state, emit, log } = context;
      const { hangUntil, notes, timers = 0, at = 0, multiplies, relayTo, outputs = [] } = record.json;
      if (hangUntil) await scheduler.wait(Math.max(0, hangUntil - Date.now()));
      if (relayTo) await client.handler(name).call(relayTo, { json: {} });
      if (notes) state.notes = Array.from({ length: notes }, (_, id) => ({ id }));
      for (const [target, json] of outputs) emit(target, { json });
      // Timers with the same time would be stored as one.
      const first = Math.max(at, Date.now()) + timers * record.seq;
      for (let left = timers; left > 0; left -= 1)
        emit(log, { json: multiplies ? record.json : {} }, { at: new Date(first + left) });
      return ++state.records;
    });
}

/** An audit trail with a hash chain. Whoever keeps a hash can detect any change to the entries up to it. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const logs = defineLog("actions", z.object({ user: z.string(), action: z.string() }));

export const audit = handle("audit", { logs, state: { hash: "" } }, async (record, { state, emit }) => {
  const entry = JSON.stringify({ ...record.json, at: record.timestamp, previous: state.hash });
  state.hash = await sha256(entry);
  emit("audit-trail", { jsonText: entry });
  return state.hash;
});

async function sha256(text: string): Promise<string> {
  const digest = await crypto.subtle.digest("SHA-256", new TextEncoder().encode(text));
  return Array.from(new Uint8Array(digest), (byte) => byte.toString(16).padStart(2, "0")).join("");
}

/** Each key is a log of commands, and its value is the state of that log. */
import { handle } from "timberline";
import { defineLog } from "timberline/client";
import * as z from "zod";

const Command = z.object({
  /** Null deletes the key. */
  value: z.string().nullable(),
  /** The revision that the key must have. 0 means that the key must not exist. */
  ifRevision: z.int().optional(),
});

const keys = defineLog("keys/:key", Command);
const missing: { value: string | null; revision: number } = { value: null, revision: 0 };

/** A call returns the new revision, or null if its condition does not hold. */
export const store = handle("store", { logs: keys, state: missing }, (record, { state, emit, params }) => {
  const { json, seq } = record;
  const current = state.value === null ? 0 : state.revision;
  if (json.ifRevision !== undefined && json.ifRevision !== current) return null;
  state.value = json.value;
  // Revisions go on after a deletion, so an old one never matches a new value. An erasure resets the state,
  // but not the log's sequence numbers.
  state.revision = (state.revision || seq) + 1;
  emit("changes", { json: { key: params.key, ...state } });
  return state.revision;
});

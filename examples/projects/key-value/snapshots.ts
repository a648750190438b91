/** A state as the value of a snapshot. It is compressed, because a snapshot has at most 1 MiB. */
import type { Snapshot } from "timberline/client";
import { type Change, State } from "./state.ts";

interface Saved {
  readonly since: number;
  readonly changes: readonly Change[];
}

/** The bytes of the state as it is at the call. It may change while they are compressed. */
export function packState(state: State): Promise<Uint8Array> {
  const saved: Saved = { since: state.since, changes: state.summary() };
  const json = new Blob([JSON.stringify(saved)]).stream();
  return new Response(json.pipeThrough(new CompressionStream("gzip"))).bytes();
}

export async function unpackState({ before, bytes = new Uint8Array() }: Snapshot): Promise<State> {
  const json = new Blob([bytes]).stream().pipeThrough(new DecompressionStream("gzip"));
  const { since, changes } = (await new Response(json).json()) as Saved;
  const state = new State(before, since);
  for (const change of changes) state.add(change);
  return state;
}

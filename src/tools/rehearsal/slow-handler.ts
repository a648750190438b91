import { pause } from "../../client/pause.ts";
import { handle } from "../../handle.ts";
import { client } from "../../worker/own-client.ts";
import { slowHandler } from "./protocol.ts";

const POLL_MS = 2_000;

/** Declares a handler whose calls say that they have begun, and stay open until they are released. */
export function declareSlowHandler(): void {
  const { name, calls, prefix, begun, release, outputs } = slowHandler;
  handle(name, { logs: `${prefix}*`, maxConcurrency: calls }, async ({ id }, { log, emit, signal }) => {
    await client.log(begun).append({ data: log }, { id, signal });
    do await pause(POLL_MS, signal);
    while ((await client.log(release).page({ consistency: "local", signal })).tail === 0);
    emit(outputs, { data: log });
  });
}

import type { HandlerHost } from "../../../src/handlers/leader/host.ts";

function unexpected(): never {
  throw new Error("a node without handlers has done work for one");
}

/** The host of a Worker that declares no handlers. */
export const noHandlers: HandlerHost = {
  declarations: [],
  secret: unexpected,
  invoke: unexpected,
  append: unexpected,
};

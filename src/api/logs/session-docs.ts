import type { Routes } from "../../http/lazy-app.ts";
import { clientMessage } from "../../sessions/input.ts";
import { serverMessage } from "../../sessions/output.ts";

/** Adds the messages of a session to the document's schemas, because no operation has them. */
export function describeMessages(routes: Routes): void {
  routes.descriptions.push((document) => {
    document.register("SessionClientMessage", clientMessage);
    document.register("SessionServerMessage", serverMessage);
  });
}

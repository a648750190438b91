import { handle, timberline } from "../../../../src/index.ts";

export { TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

handle(
  "notes",
  { logs: "notes/*", state: { text: "", secret: 7 }, expose: { state: ["text"] } },
  ({ json }, { state }) => {
    state.text = String(json);
  },
);

const app = timberline({
  authorize: (request) =>
    request.headers.get("Accept") === "text/event-stream"
      ? {
          subject: null,
          actions: ["state"],
          prefix: "notes/",
          expiresAt: Date.now() + Number(request.headers.get("Lasts-Ms")),
        }
      : { subject: null, actions: ["read", "append", "call", "admin"], prefix: "" },
});

/** As in production, nodes then only send states whose views the Worker has told them. */
const VERSION = { id: "a", tag: "", timestamp: "2026-01-01T00:00:00Z" };

export default {
  fetch: (request: Request, env: object, ctx: ExecutionContext) =>
    app.fetch(request, { ...env, VERSION }, ctx),
};

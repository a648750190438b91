/** The Worker under test. It sends a reminder ten minutes after each task. */
import { Hono } from "hono";
import { handle, scheduled, timberline } from "timberline";

export { TimberlineNode, TimberlineRunner } from "timberline";

handle("remind", { logs: "tasks" }, (task, { emit }) => emit("reminders", task, { delay: "10m" }));

export default { fetch: new Hono().route("/", timberline()).fetch, scheduled };

import { Hono } from "hono";
import { scheduled, timberline } from "timberline";

// The cache and the Durable Objects that wrangler.toml names.
export { TimberlineCache, TimberlineNode, TimberlineRunner } from "timberline";

const app = new Hono();
// Put your routes and handlers here: README.md has an example.

// The HTTP API and the dashboard take all remaining paths.
app.route("/", timberline());

// With a cron trigger and a bucket, `scheduled` makes backups.
export default { fetch: app.fetch, scheduled };

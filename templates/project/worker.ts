/** The API, its cache, and the Durable Objects for logs and subscriptions. README.md shows how to add routes of your own. */
export { default, TimberlineCache, TimberlineDispatcher, TimberlineNode } from "timberline";

/** The API, its cache, and the Durable Objects that hold the logs. README.md shows how to add routes of your own. */
export { default, TimberlineCache, TimberlineDeliverer, TimberlineNode } from "timberline";

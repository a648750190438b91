import { DurableObject } from "cloudflare:workers";

/** The Durable Object that runs a handler for a node. It has no storage and no alarm. */
export class TimberlineRunner extends DurableObject {}

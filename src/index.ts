/**
 * The entry point of `timberline`: the server, for a Worker of your own.
 * @module timberline
 */
export type { Permissions } from "./http/env.ts";
export { client } from "./own-client.ts";
export type { Region } from "./routing/regions.ts";
export type { FollowedLog } from "./service.ts";
export { type TimberlineOptions, timberline } from "./timberline.ts";
export {
  default,
  TimberlineCache,
  TimberlineDeliverer,
  TimberlineNode,
  TimberlineService,
} from "./worker.ts";

/**
 * The entry point of `timberline`: the server, for a Worker of your own.
 * @module timberline
 */
export type { DeclaredHandler } from "./client/calls.ts";
export { defineLog, type LogDefinition, type LogFamily } from "./client/log-definition.ts";
export { TimberlineCache } from "./entry/cache.ts";
export { client } from "./entry/own-client.ts";
export { scheduled } from "./entry/scheduled.ts";
export { TimberlineService } from "./entry/service.ts";
export { type ServerOptions, timberline } from "./entry/timberline.ts";
export { TimberlineNode } from "./entry/timberline-node.ts";
export * from "./handlers/index.ts";
export type { CallRate } from "./log/call-rate.ts";
export type { Permissions } from "./protocol/auth/grant.ts";
export type { Region } from "./protocol/platform/regions.ts";
export { default } from "./worker.ts";

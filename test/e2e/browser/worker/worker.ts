import worker, { TimberlineNode as Node } from "../../../../src/index.ts";
import type { Env } from "../../../../src/protocol/platform/env.ts";

export { TimberlineRunner, TimberlineService } from "../../../../src/index.ts";

/** The nodes that are lost, by name. The Worker and its objects share it on one machine. */
const lost = new Set<string | undefined>();

/** Longer than anybody waits for a node. */
const foreverMs = 60_000;

/** A node that can be lost: then it neither answers nor does anything. */
export class TimberlineNode extends Node {
  override async fetch(request: Request): Promise<Response> {
    if (lost.has(this.ctx.id.name)) await scheduler.wait(foreverMs);
    return super.fetch(request);
  }

  override async alarm(): Promise<void> {
    if (!lost.has(this.ctx.id.name)) await super.alarm();
  }
}

/** `POST /lose/2` loses node 2 of `main`. */
export default {
  fetch(request: Request, env: Env): Response | Promise<Response> {
    const [, node] = /\/lose\/(\d)$/.exec(request.url) ?? [];
    if (node === undefined) return worker.fetch(request, env);
    lost.add(`main/${node}`);
    return new Response(null);
  },
};

/** A Worker with two whole builds in it, for `--upgrade-from`. An object picks its build when it starts. */

import { DurableObject } from "cloudflare:workers";
import type * as chaosWorker from "./worker.ts";

type Build = typeof chaosWorker;
type Env = Parameters<Build["default"]["fetch"]>[1];
type ObjectClass = new (ctx: DurableObjectState, env: never) => DurableObject<unknown>;

/**
 * `PUT /chaos/upgraded` takes the list of the parts that run the new build. A part is a node's number, or
 * "worker" for the Worker and the runners.
 */
export function twoBuilds(old: Build, next: Build) {
  let upgraded: readonly string[] = [];
  const buildOf = (part = ""): Build => (upgraded.includes(part) ? next : old);
  return {
    TimberlineNode: delegatingTo((name) => buildOf(name.split("/")[1]).TimberlineNode),
    TimberlineRunner: delegatingTo(() => buildOf("worker").TimberlineRunner),
    async fetch(request: Request, env: Env): Promise<Response> {
      const { pathname } = new URL(request.url);
      // Each build only knows the runners that have started with its own code.
      if (pathname === "/chaos/runners") {
        await old.default.fetch(request, env);
        return next.default.fetch(request, env);
      }
      if (pathname !== "/chaos/upgraded") return buildOf("worker").default.fetch(request, env);
      upgraded = await request.json();
      return new Response(null, { status: 204 });
    },
  };
}

function delegatingTo(classOf: (name: string) => ObjectClass): ObjectClass {
  return class extends DurableObject<never> {
    readonly #object = new (classOf(this.ctx.id.name ?? ""))(this.ctx, this.env);

    override async fetch(request: Request): Promise<Response> {
      return this.#object.fetch?.(request) ?? Response.error();
    }

    override async alarm(): Promise<void> {
      await this.#object.alarm?.();
    }

    override async webSocketMessage(socket: WebSocket, message: string | ArrayBuffer): Promise<void> {
      await this.#object.webSocketMessage?.(socket, message);
    }

    override async webSocketClose(...event: [WebSocket, number, string, boolean]): Promise<void> {
      await this.#object.webSocketClose?.(...event);
    }

    override async webSocketError(socket: WebSocket, error: unknown): Promise<void> {
      await this.#object.webSocketError?.(socket, error);
    }
  };
}

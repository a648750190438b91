import type { Env } from "../../../src/protocol/platform/env.ts";
import type { Region } from "../../../src/protocol/platform/regions.ts";
import type { WallClock } from "../world/wall-clock.ts";
import type { Platform } from "./durable-object.ts";
import { sourceOf } from "./globals.ts";
import { IoContext, type Isolate, type Place } from "./io-context.ts";
import { socketIn } from "./socket.ts";

/** The Worker in one region. It has one isolate at a time. */
export class SimulatedWorker implements Place {
  readonly name: string;
  readonly region: Region;
  readonly clock: WallClock;
  readonly symptoms = null;
  #platform: Platform;
  #isolate: Isolate | null = null;
  readonly #requests = new Set<IoContext>();

  constructor(platform: Platform, region: Region) {
    this.#platform = platform;
    this.name = `Worker in ${region}`;
    this.region = region;
    this.clock = platform.world.trueClock;
  }

  /** The isolate is gone, with its requests. Their calls may still arrive. */
  restart(platform = this.#platform): void {
    this.#platform = platform;
    this.#isolate = null;
    for (const request of this.#requests) request.end();
  }

  /** Runs code as one request. What it has left running stops when it returns. */
  run<T>(work: (env: Env) => Promise<T>): Promise<T> {
    const request = this.#begin();
    return request.run(() => work(request.isolate.env)).finally(() => request.end());
  }

  /**
   * Runs a `fetch` handler. The request lasts until its response is over, or is stopped after `stopAfterMs`
   * unless that is 0. A stopped request throws as a broken connection does.
   */
  protected respond(handle: (env: Env) => Promise<Response>, stopAfterMs: number): Promise<Response> {
    const { world } = this.#platform;
    const request = this.#begin();
    const { promise, resolve, reject } = Promise.withResolvers<Response>();
    const fail = (): void => reject(new TypeError("fetch failed"));
    request.pending.add(fail);
    if (stopAfterMs > 0) world.after(stopAfterMs, () => request.end());
    const send = (response: Response): void => {
      const isStreamed = sourceOf(response) instanceof ReadableStream;
      request.pending.delete(fail);
      socketIn(response)?.giveTo(null);
      resolve(isStreamed ? new Response(this.#bodyOf(response, request), response) : response);
      if (!isStreamed) request.end();
    };
    world.spawn(request.run(() => handle(request.isolate.env)).then(send));
    return promise;
  }

  #begin(): IoContext {
    this.#isolate ??= this.#platform.startIsolate(this);
    const request = new IoContext(this.#platform.world, this, this.#isolate);
    this.#requests.add(request);
    request.pending.add(() => this.#requests.delete(request));
    return request;
  }

  /** The client's end of a body. Its reads run the Worker's code, which must see the request's context. */
  #bodyOf(response: Response, request: IoContext): ReadableStream {
    const reader = (response.body as ReadableStream).getReader();
    // The runtime logs the error, and breaks the connection.
    const broke = (error: unknown): void => {
      console.error(error);
      request.end();
    };
    let fail = (): void => {};
    const end = (): void => {
      request.pending.delete(fail);
      this.#platform.world.afterTurn(() => request.end());
    };
    return new ReadableStream({
      start(controller) {
        fail = () => controller.error(new TypeError("terminated"));
        request.pending.add(fail);
      },
      async pull(controller) {
        const chunk = await request.run(() => reader.read()).catch(broke);
        if (!chunk || !request.pending.has(fail)) return;
        if (!chunk.done) return controller.enqueue(chunk.value);
        controller.close();
        end();
      },
      cancel() {
        request.event(() => reader.cancel().catch(() => {}));
        end();
      },
    });
  }
}

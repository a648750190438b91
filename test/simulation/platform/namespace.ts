/** Namespaces, their stubs, and the calls that those carry. */

import { failureMessages, limits, refusalMessages } from "../../../src/tools/strict/rules.ts";
import { Finding, require } from "../checks/finding.ts";
import { sickCall } from "../world/sickness.ts";
import type { Generation, SimulatedObject } from "./durable-object.ts";
import { sourceOf } from "./globals.ts";
import { Instance } from "./instance.ts";
import { currentContext, type IoContext } from "./io-context.ts";
import { socketIn } from "./socket.ts";

export const idOf = (name: string) => ({ name, toString: () => Buffer.from(name).toString("hex") });

/** `objectAt` gets an object's name and its location hint. Without a hint, it starts near its caller. */
export function namespaceOf(objectAt: (name: string, region: string) => SimulatedObject) {
  const get = ({ name }: { name: string }, options?: { locationHint?: string }): Stub => {
    const caller = currentContext();
    require(caller !== undefined, "I/O belongs to a request", () => `a stub of ${name} has none`);
    return new Stub(caller, objectAt(name, options?.locationHint ?? caller.place.region));
  };
  return { idFromName: idOf, get } as unknown as DurableObjectNamespace;
}

/** Cloudflare's errors have flags, which `transport-error.ts` describes. */
export const platformError = (message: string, flags: object): Error =>
  Object.assign(new Error(message), flags);

const dropped = (): Error => platformError(failureMessages.dropped, { retryable: true });

interface CallInit {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array;
  readonly signal?: AbortSignal | null;
}

/** It stays at the depth of its first call, and with the generation that this has reached. */
class Stub {
  readonly caller: IoContext;
  readonly callee: SimulatedObject;
  depth = 0;
  generation: Generation | null = null;
  /** A stub that has failed stays broken. */
  error: Error | null = null;

  constructor(caller: IoContext, callee: SimulatedObject) {
    this.caller = caller;
    this.callee = callee;
  }

  fetch(url: string, init: CallInit): Promise<Response> {
    const { caller } = this;
    if (currentContext() !== caller) this.callee.world.fail(new Finding("I/O belongs to a request", url));
    if (caller.hasEnded) return new Promise(() => {});
    this.depth ||= caller.depth + 1;
    if (this.depth > limits.depth) return Promise.reject(new Error(refusalMessages.depth));
    return new Call(this, url, init).send();
  }
}

/** One `fetch` of a stub. The callee gets it as its `Request`, because a real one is slow to make. */
export class Call {
  readonly stub: Stub;
  readonly url: string;
  readonly body: CallInit["body"];
  readonly headers = { get: (name: string): string | null => this.#init.headers?.[name] ?? null } as Headers;
  readonly #init: CallInit;
  readonly #answer = Promise.withResolvers<Response>();
  #wayBack = (go: () => void): void => go();
  #controller: AbortController | null = null;
  /** The caller's end of a streamed response. */
  #stream: ReadableStreamDefaultController | null = null;

  constructor(stub: Stub, url: string, init: CallInit) {
    this.stub = stub;
    this.url = url;
    this.body = init.body;
    this.#init = init;
  }

  get signal(): AbortSignal {
    this.#controller ??= new AbortController();
    return this.#controller.signal;
  }

  async arrayBuffer(): Promise<ArrayBuffer> {
    return new Uint8Array(this.body as Uint8Array).buffer;
  }

  async json(): Promise<unknown> {
    return JSON.parse(this.body as string);
  }

  send(): Promise<Response> {
    const { caller, callee, error } = this.stub;
    this.#init.signal?.addEventListener("abort", this.#abort);
    caller.pending.add(this.#cancel);
    if (error === null) caller.leave(() => this.#depart());
    else callee.world.after(0, () => this.#failed(error));
    return this.#answer.promise;
  }

  /** The callee's instance has returned a response. `done` runs once all of it has left. */
  respond(instance: IoContext, response: Response, done: () => void): void {
    const source = sourceOf(response);
    if (source instanceof ReadableStream) this.stub.callee.world.spawn(this.#pump(instance, source, done));
    else
      instance.leave(() => {
        done();
        this.stub.callee.answered(this, response, instance);
        this.#return(() => this.#receive(response));
      });
  }

  fail(error: Error): void {
    this.#return(() => this.#failed(error));
  }

  #depart(): void {
    const { caller, callee } = this.stub;
    const { world, network } = callee;
    const sickness = { random: world.randomFor("sick calls"), scheduler: world.scheduler };
    const { there, back } = sickCall(sickness, caller.place, callee, this.#drop);
    const go = (): void => network.travel(caller.place, callee, () => callee.receive(this), this.#drop);
    this.#wayBack = back;
    network.onCall(this);
    there(go);
    if (callee.called(this) === "at most once") return;
    if (world.strikes("call doubled")) go();
    const lateMs = world.amountOf("call replayed late", 20 * world.timeoutMs);
    if (lateMs > 0)
      world.after(lateMs, () => callee.receive(new Call(new Stub(caller, callee), this.url, this.#init)));
  }

  #return(arrive: () => void): void {
    const { caller, callee } = this.stub;
    this.#wayBack(() => callee.network.travel(callee, caller.place, arrive, this.#drop));
  }

  #receive(response: Response): void {
    const { caller } = this.stub;
    const socket = socketIn(response);
    if (caller.pending.has(this.#cancel)) socket?.giveTo(caller);
    else socket?.close();
    caller.event(() => {
      if (caller instanceof Instance) caller.charge("call");
      if (this.#close()) this.#answer.resolve(response);
    });
  }

  async #pump(instance: IoContext, source: ReadableStream<Uint8Array>, done: () => void): Promise<void> {
    const { caller, callee } = this.stub;
    const start = (controller: ReadableStreamDefaultController): void => {
      this.#stream = controller;
    };
    const send = callee.network.connection(callee, caller.place, (frame) => {
      if (frame === null) return this.#drop();
      caller.event(() => {
        if (!caller.pending.has(this.#cancel)) return;
        if (frame === "headers") this.#answer.resolve(new Response(new ReadableStream({ start })));
        else if (frame !== "end") this.#stream?.enqueue(frame);
        else if (this.#close()) this.#stream?.close();
      });
    });
    instance.leave(() => send("headers"));
    for await (const chunk of source)
      instance.leave(() => {
        callee.answered(this, chunk, instance);
        send(chunk);
      });
    instance.leave(() => send("end"));
    done();
  }

  readonly #drop = (): void => this.#failed(dropped());

  #failed(error: Error): void {
    this.stub.caller.event(() => {
      if (!this.#close()) return;
      this.stub.error = error;
      this.#reject(error);
    });
  }

  #reject(error: unknown): void {
    this.#answer.reject(error);
    this.#stream?.error(error);
  }

  readonly #abort = (): void => {
    this.#cancel();
    this.#reject(this.#init.signal?.reason);
  };

  readonly #cancel = (): void => {
    const { caller, callee, generation } = this.stub;
    this.#close();
    if (this.#controller === null || callee.world.strikes("an abort is lost")) return;
    const abort = () => generation?.instance?.event(() => this.#controller?.abort());
    callee.network.travel(caller.place, callee, abort);
  };

  /** Returns whether the caller was still waiting. */
  #close(): boolean {
    this.#init.signal?.removeEventListener("abort", this.#abort);
    return this.stub.caller.pending.delete(this.#cancel);
  }
}

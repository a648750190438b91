import { Decoder } from "@msgpack/msgpack";
import { shortPolls } from "../../../src/client/live-http.ts";
import { simulateIsolates } from "../../../src/isolate/isolate-local.ts";
import { Finding } from "../checks/finding.ts";
import type { ClusterWorld } from "../cluster/world.ts";
import { epochMs } from "../world/wall-clock.ts";
import { Instance } from "./instance.ts";
import { currentContext } from "./io-context.ts";
import { SocketPair } from "./socket.ts";

/** The deployed code logs some errors and retries, as it would after a lost call. No fault explains these. */
const DEFECT =
  /(Type|Range|Reference)Error|Cannot read|is not (a function|iterable)|MessagePack|could not be sent/;

/**
 * Puts the clock, the timers and the randomness of this thread under the seed's control, and adds the globals
 * of Workers. So the client and the deployed code run unchanged. Returns a function that undoes it.
 */
export function simulateGlobals(world: ClusterWorld): () => void {
  const { scheduler } = world;
  const random = world.randomFor("Math.random");
  const word = (): number => random.below(2 ** 32);
  const log = (...parts: unknown[]): void => {
    const line = `${currentContext()?.place.name}: ${parts.join(" ")}`;
    world.say(() => line);
    if (DEFECT.test(line) && !isAborted()) world.fail(new Finding("no exception", line));
  };
  simulateIsolates(() => currentContext()?.isolate.memory);
  const undo = [
    replace(Date, { now: () => currentContext()?.now() ?? epochMs + Math.floor(scheduler.now) }),
    replace(performance, { now: () => currentContext()?.now() ?? scheduler.now }),
    replace(shortPolls, { lastAt: 0 }),
    replace(Math, { random: () => random.float() }),
    // All decoders share a cache of keys, which evicts at random. So earlier seeds could change our draws.
    replace(Reflect.get(new Decoder(), "keyDecoder"), { maxLengthPerKey: Infinity }),
    replace(crypto, {
      randomUUID: () => `${word()}-${word()}`,
      getRandomValues: (words: Uint32Array) => Object.assign(words, words.map(word)),
    }),
    replace(Error, { prepareStackTrace }),
    replace(console, { log, warn: log, error: log }),
    replace(Uint8Array, { fromBase64: (text: string) => new Uint8Array(Buffer.from(text, "base64")) }),
    replace(Uint8Array.prototype, { toBase64 }),
    replace(globalThis, { ...timersOf(world), IdentityTransformStream: TransformStream }),
    simulateWebSockets(),
    catchStrayErrors(world, "unhandledRejection"),
    catchStrayErrors(world, "uncaughtException"),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

/** Adds the globals that a node needs to accept a WebSocket. Returns a function that undoes it. */
export function simulateWebSockets(): () => void {
  return replace(globalThis, {
    Response: WorkersResponse,
    WebSocketPair: SocketPair,
    WebSocketRequestResponsePair: Array,
  });
}

function replace(target: object, values: object): () => void {
  const before = Object.keys(values).map((key) => [key, Reflect.get(target, key)]);
  for (const [key, value] of Object.entries(values))
    Object.defineProperty(target, key, { value, writable: true, configurable: true });
  // What was missing becomes undefined. To delete it would make V8 discard optimized code after each seed.
  return () => Object.assign(target, Object.fromEntries(before));
}

function toBase64(this: Uint8Array): string {
  return Buffer.from(this.buffer, this.byteOffset, this.length).toString("base64");
}

/** A runner stores stacks. Their paths would change the size of an entry, and so the history of a seed. */
const prepareStackTrace = (error: Error, sites: readonly unknown[]): string =>
  [error, ...(currentContext() ? [] : sites)].join("\n    at ");

/** Cloudflare stops the code of an aborted object. Here it runs on without effect, and may throw. */
const isAborted = (context = currentContext()): boolean => context instanceof Instance && context.hasEnded;

function catchStrayErrors(world: ClusterWorld, event: string): () => void {
  const emitter: NodeJS.EventEmitter = process;
  const others = emitter.listeners(event) as (() => void)[];
  emitter.removeAllListeners(event).on(event, (error) => isAborted() || world.fail(error));
  return () => {
    emitter.removeAllListeners(event);
    for (const listener of others) emitter.on(event, listener);
  };
}

function timersOf(world: ClusterWorld) {
  type Handle = { clear?: () => void };
  const start = (handle: Handle, run: () => void, ms: number, repeats: boolean): Handle => {
    const fire = (): void => {
      if (repeats) start(handle, run, ms, repeats);
      run();
    };
    // A client's timer takes at least a millisecond, as in Node.js.
    handle.clear = currentContext()?.setTimer(ms, fire) ?? world.after(Math.max(1, ms), fire);
    return handle;
  };
  const clear = (handle?: Handle): void => handle?.clear?.();
  return {
    setTimeout: (run: () => void, ms = 0) => start({}, run, ms, false),
    setInterval: (run: () => void, ms = 0) => start({}, run, ms, true),
    clearTimeout: clear,
    clearInterval: clear,
  };
}

const source = Symbol();

/** What a response's body was made from: bytes, a text or a stream. */
export const sourceOf = (response: Response): unknown => Reflect.get(response, source);

/** Node's `Response` refuses the status 101. */
const WorkersResponse = new Proxy(Response, {
  construct(Plain, [body, init]: ConstructorParameters<typeof Response>) {
    if (init?.status !== 101) return Object.assign(new Plain(body, init), { [source]: body });
    const upgrade = { status: { value: 101 }, webSocket: { value: init.webSocket } };
    return Object.defineProperties(new Plain(null, { headers: init.headers ?? {} }), upgrade);
  },
});

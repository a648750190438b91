import { Decoder } from "@msgpack/msgpack";
import { shortPolls } from "../../../src/client/live-http.ts";
import type { SplitWorld } from "../splits/world.ts";
import { epochMs } from "../world/wall-clock.ts";
import { scopedCallback } from "./request-scope.ts";
import { SimulatedSocket } from "./socket.ts";

/**
 * Puts the clock, the timers and the randomness of this thread under the seed's control, and adds what
 * Workers have for WebSockets. So the client and the Worker run unchanged. Returns a function that undoes it.
 */
export function simulateGlobals(world: SplitWorld): () => void {
  const { scheduler, random } = world;
  const word = (): number => random.below(2 ** 32);
  const undo = [
    replace(Date, { now: () => epochMs + Math.floor(scheduler.now) }),
    replace(performance, { now: () => scheduler.now }),
    replace(shortPolls, { lastAt: 0 }),
    replace(Math, { random: () => random.float() }),
    // All decoders share a cache of keys, which evicts at random. So earlier seeds could change our draws.
    replace(Reflect.get(new Decoder(), "keyDecoder"), { maxLengthPerKey: Infinity }),
    replace(crypto, {
      randomUUID: () => `${word()}-${word()}`,
      getRandomValues: (words: Uint32Array) => Object.assign(words, words.map(word)),
    }),
    replace(console, { log: (line: string) => world.say(() => line) }),
    replace(globalThis, timersOf(world)),
    simulateWebSockets(),
  ];
  return () => {
    for (const restore of undo) restore();
  };
}

/** Adds the globals that a node needs to accept a WebSocket. Returns a function that undoes it. */
export function simulateWebSockets(): () => void {
  return replace(globalThis, {
    Response: UpgradingResponse,
    WebSocketPair: SocketPair,
    WebSocketRequestResponsePair: class {},
  });
}

function replace(target: object, values: object): () => void {
  const before = Object.keys(values).map((key) => [key, Reflect.get(target, key)]);
  Object.assign(target, values);
  return () => Object.assign(target, Object.fromEntries(before));
}

function timersOf(world: SplitWorld) {
  const cancels = new Map<number, () => void>();
  let lastId = 0;
  const start = (id: number, run: () => void, ms: number, repeats: boolean): number => {
    const fire = (): void => {
      if (repeats) start(id, run, ms, repeats);
      run();
    };
    // As in Node.js, a timer takes at least a millisecond.
    cancels.set(id, world.after(Math.max(1, ms), scopedCallback(fire)));
    return id;
  };
  const clear = (id: number): void => cancels.get(id)?.();
  return {
    setTimeout: (run: () => void, ms = 0) => start(++lastId, run, ms, false),
    setInterval: (run: () => void, ms = 0) => start(++lastId, run, ms, true),
    clearTimeout: clear,
    clearInterval: clear,
  };
}

class SocketPair {
  readonly 0 = new SimulatedSocket();
  readonly 1 = new SimulatedSocket();
}

/** Node's `Response` refuses the status 101. */
const UpgradingResponse = new Proxy(Response, {
  construct(Plain, [body, init]: ConstructorParameters<typeof Response>) {
    if (init?.status !== 101) return new Plain(body, init);
    const upgrade = { status: { value: 101 }, webSocket: { value: init.webSocket } };
    return Object.defineProperties(new Plain(null, { headers: init.headers ?? {} }), upgrade);
  },
});

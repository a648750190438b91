/**
 * Runs a Durable Object as Cloudflare does: its events are billed, a deployment resets it, and a move leaves
 * two instances running for a while. The old instance can never write.
 */
import { DurableObject } from "cloudflare:workers";
import { Activity, account, type ObjectPlacement, overlay } from "./account.ts";
import { DEPTH_HEADER, IoContext, withPlacementFields } from "./io-context.ts";
import { failureMessages } from "./rules.ts";
import { type StorageAccess, strictStorage } from "./storage.ts";

type ObjectClass<E> = new (ctx: DurableObjectState, env: E) => DurableObject<unknown>;

/** Wraps a Durable Object class in the platform's rules. It forwards events, but not RPC methods. */
export function strictObject<E extends object>(Program: ObjectClass<E>): ObjectClass<E> {
  return class extends DurableObject<E> {
    readonly #placement: ObjectPlacement;
    #instance: Instance<E>;

    constructor(ctx: DurableObjectState, env: E) {
      super(ctx, env);
      this.#placement = account.placementOf(ctx.id);
      this.#instance = new Instance(Program, ctx, env, this.#placement);
    }

    override fetch(request: Request): Promise<Response> {
      return this.#event(1, request, async (object) => {
        if (object.fetch === undefined) throw new Error("the object has no fetch handler");
        return object.fetch(request);
      });
    }

    override async alarm(info?: AlarmInvocationInfo): Promise<void> {
      const { alarmLateMs = 0 } = account.conditions;
      if (alarmLateMs > 0) await scheduler.wait(alarmLateMs);
      account.assertBudget("requests", "activeS");
      await this.#event(1, null, async (object) => {
        this.#placement.runningAlarm = info?.scheduledTime;
        try {
          await object.alarm?.(info);
        } finally {
          this.#placement.runningAlarm = undefined;
        }
      });
    }

    override webSocketMessage(socket: WebSocket, message: string | ArrayBuffer): Promise<void> {
      account.assertBudget("requests", "activeS");
      return this.#event(1 / 20, null, async (object) => object.webSocketMessage?.(socket, message));
    }

    override webSocketClose(socket: WebSocket, code: number, reason: string, clean: boolean): Promise<void> {
      return this.#event(0, null, async (object) => object.webSocketClose?.(socket, code, reason, clean));
    }

    override webSocketError(socket: WebSocket, error: unknown): Promise<void> {
      return this.#event(0, null, async (object) => object.webSocketError?.(socket, error));
    }

    /** Serves an event, which is billed as `billed` requests. */
    async #event<T>(billed: number, request: Request | null, handle: Handle<T>): Promise<T> {
      account.used.requests += billed;
      const { updateAt, isMoved } = this.#placement;
      if (updateAt !== null && updateAt <= performance.now()) this.#instance.abort(failureMessages.updated);
      if (isMoved) {
        this.#instance = this.#instance.supersede(
          () => new Instance(Program, this.ctx, this.env, this.#placement),
        );
        await this.#instance.started;
      }
      return await this.#instance.serve(request, handle);
    }
  };
}

type Handle<T> = (object: DurableObject<unknown>) => Promise<T>;

/** The sockets of superseded instances. The runtime lists them until their clients have closed them too. */
const leftSockets = new WeakSet<WebSocket>();

/** One instance of the program's class. An object has two for a while if the platform moves it. */
class Instance<E extends object> {
  /** Resolves when the instance accepts events. */
  started: Promise<unknown> = Promise.resolve();
  readonly #real: DurableObjectState;
  readonly #activity = new Activity();
  readonly #io: IoContext<E>;
  readonly #object: DurableObject<unknown>;
  /** For each event in progress: a function that makes the event fail. */
  readonly #events = new Set<(error: Error) => void>();
  #successor: Instance<E> | null = null;
  #hasWritten = false;

  constructor(Program: ObjectClass<E>, real: DurableObjectState, env: E, placement: ObjectPlacement) {
    placement.activity?.abandon();
    Object.assign(placement, {
      activity: this.#activity,
      updateAt: null,
      isMoved: false,
      runningAlarm: undefined,
    });
    this.#real = real;
    this.#io = new IoContext(env, this.#activity);
    const state = this.#state(placement);
    this.#object = this.#io.enter(0, () => withState(real, state, (ctx) => new Program(ctx, this.#io.env)));
  }

  serve<T>(request: Request | null, handle: Handle<T>): Promise<T> {
    const { promise, resolve, reject } = Promise.withResolvers<T>();
    if (request !== null) this.#io.adopt(request.signal);
    this.#events.add(reject);
    const served = this.#activity.until(promise).finally(() => this.#events.delete(reject));
    const depth = Number(request?.headers.get(DEPTH_HEADER) ?? 0);
    this.#io.enter(depth, () => handle(this.#object)).then(resolve, reject);
    return served;
  }

  /** This instance gets no more events, but finishes its current ones. Returns the next instance. */
  supersede(start: () => Instance<E>): Instance<E> {
    for (const socket of this.#real.getWebSockets()) {
      leftSockets.add(socket);
      if (socket.readyState === WebSocket.OPEN) socket.close(1012, failureMessages.moved);
    }
    this.#successor = start();
    return this.#successor;
  }

  /** Ends this instance, and not its successor. */
  abort(...how: Parameters<DurableObjectState["abort"]>): void {
    this.#activity.abandon();
    this.#io.isStopped = true;
    if (this.#successor === null) this.#real.abort(...how);
    else
      for (const fail of this.#events) fail(Object.assign(new Error(how[0]), { durableObjectReset: true }));
  }

  /**
   * On Cloudflare an old instance reads its own copy of the rows. Here the instances share one copy, so the
   * old instance can read only until its successor writes.
   */
  #touch(access: StorageAccess): void {
    const next = this.#successor;
    if (next === null) this.#hasWritten ||= access === "write";
    else if (access !== "select" || next.#hasWritten || next.#successor !== null) {
      this.abort(failureMessages.moved);
      throw new Error(failureMessages.moved);
    }
  }

  #state(placement: ObjectPlacement): DurableObjectState {
    const real = this.#real;
    return overlay(real, {
      id: withPlacementFields(real.id),
      storage: strictStorage(real.storage, placement, (access) => this.#touch(access)),
      abort: this.abort.bind(this),
      waitUntil: (work: Promise<unknown>) => real.waitUntil(this.#activity.until(work)),
      blockConcurrencyWhile: (work: () => Promise<unknown>) => {
        this.started = real.blockConcurrencyWhile(work);
        return this.started;
      },
      acceptWebSocket: (socket: WebSocket, tags?: string[]) => {
        this.#touch("other");
        real.acceptWebSocket(socket, tags);
      },
      getWebSockets: (tag?: string) =>
        this.#successor === null ? real.getWebSockets(tag).filter((socket) => !leftSockets.has(socket)) : [],
    });
  }
}

/**
 * Constructs an object whose `ctx` behaves as `state`. The constructor of `DurableObject` accepts only an
 * object that inherits from the real state, and then assigns the real state to `this.ctx`.
 */
function withState<T>(
  real: DurableObjectState,
  state: DurableObjectState,
  make: (ctx: DurableObjectState) => T,
): T {
  const ctx: DurableObjectState = Object.create(real);
  for (const key in real) Object.defineProperty(ctx, key, { get: () => Reflect.get(state, key) });
  Object.defineProperty(DurableObject.prototype, "ctx", {
    configurable: true,
    set() {
      Object.defineProperty(this, "ctx", { value: ctx });
    },
  });
  try {
    return make(ctx);
  } finally {
    Reflect.deleteProperty(DurableObject.prototype, "ctx");
  }
}

/**
 * Tells whether the code that runs now belongs to a handler's function. A flag would not do, because other
 * logs and ordinary requests share the isolate while that function awaits.
 *
 * This needs `AsyncLocalStorage`. A Worker without Node.js compatibility can't import it, so there the
 * function is only recognized up to its first `await`.
 */

/** A handler's job in one log. */
export interface RunningHandler {
  readonly handler: string;
  readonly log: string;
  readonly isOver: boolean;
}

/** The part of `AsyncLocalStorage` that works without the runtime's help. */
class SyncStorage {
  #store: RunningHandler | undefined;

  run(store: RunningHandler, work: () => unknown): unknown {
    this.#store = store;
    try {
      return work();
    } finally {
      this.#store = undefined;
    }
  }

  getStore(): RunningHandler | undefined {
    return this.#store;
  }
}

type ContextStorage = Pick<SyncStorage, "run" | "getStore">;

let storage: ContextStorage | undefined;

/**
 * Use this around a job, and again around each call of the function. A new async context for each record
 * would slow a backlog down, so the inner use only has an effect without `AsyncLocalStorage`.
 */
export function runAs(running: RunningHandler, work: () => unknown): unknown {
  storage ??= newStorage();
  return storage.getStore() === running ? work() : storage.run(running, work);
}

function newStorage(): ContextStorage {
  const hooks = Reflect.get(globalThis, "process")?.getBuiltinModule?.("node:async_hooks");
  return hooks?.AsyncLocalStorage ? new hooks.AsyncLocalStorage() : new SyncStorage();
}

/** Explains why the code that runs now must not make this call, or returns null if it may. */
export function deadlockIn(handler: string, log: string): string | null {
  const running = storage?.getStore();
  if (running?.handler !== handler || running.log !== log || running.isOver) return null;
  return `${handler} has called its own log ${log}, and would wait for itself. Use emit instead.`;
}

import { AsyncLocalStorage } from "node:async_hooks";

const current = new AsyncLocalStorage<RequestScope>();

/**
 * The lifetime of one request in the Worker. When the runtime ends a request, its timers and calls never
 * resume. Nothing is thrown, so no `finally` runs, and whoever shares one of its promises waits for ever.
 */
export class RequestScope {
  hasEnded = false;

  run<T>(work: () => T): T {
    return current.run(this, work);
  }
}

/** Ties a timer's callback to the current request, if there is one. */
export function scopedCallback(callback: () => void): () => void {
  const scope = current.getStore();
  if (scope === undefined) return callback;
  return () => {
    if (!scope.hasEnded) scope.run(callback);
  };
}

/** Ties a call to the current request, if there is one. A call that has left still reaches its node. */
export function scopedCall<T>(call: () => Promise<T>): Promise<T> {
  const scope = current.getStore();
  if (scope === undefined) return call();
  const never = new Promise<never>(() => {});
  return scope.hasEnded ? never : call().finally(() => (scope.hasEnded ? never : undefined));
}

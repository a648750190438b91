/**
 * The entry point of `timberline/react`: a live log or state in a component. It needs React 18 or later.
 * @module timberline/react
 */
import { useEffect, useMemo, useSyncExternalStore } from "react";
import type { CallOptions, TypesOf } from "../calls.ts";
import type { LogRecord, RecordInput } from "../codec.ts";
import { type LogDefinition, toLogDefinition } from "../log-definition.ts";
import type { Timberline } from "../timberline.ts";
import { inOrder } from "./call-queue.ts";
import { noState, stateStore } from "./state-store.ts";
import { type LiveStatus, LogStore } from "./store.ts";
import { Fold, type FoldOptions, List, type ListOptions } from "./views.ts";

export type { FoldOptions, ListOptions, LiveStatus };

/** The newest records of a log. */
export interface LiveRecords<Json = unknown> extends LiveStatus {
  /** The records, oldest first. Use `seq` as the React key. */
  readonly records: readonly LogRecord<Json>[];
}

/** The state that results from reducing all records of a log. */
export interface LiveState<State> extends LiveStatus {
  readonly state: State;
}

/**
 * Reduces all records of a log to a state, and keeps it up to date. If records that the state needs have been
 * trimmed, `status` becomes `failed`, and `error` is the problem `trimmed`.
 *
 * This API may change before 1.0.
 * @example
 * const { state: count } = useLog(client, "orders", { initial: 0, reduce: (count) => count + 1 });
 */
export function useLog<Json, State>(
  client: Timberline,
  log: string | LogDefinition<unknown, Json> | null,
  options: FoldOptions<Json, State>,
): LiveState<State>;
/**
 * Returns the newest records of a log, and re-renders when more arrive. It waits for a log that does not
 * exist yet, and reconnects automatically. After `client.reset()` it drops its records and starts again.
 * It does the same if a restore has removed some of them.
 * A burst of records causes one render, at most every 16 ms. Changing the log, the client or `limit` starts
 * over, and never renders the previous log's data. On the server, it sends no request.
 * Throws a `TypeError` unless `limit` is a positive integer.
 *
 * This API may change before 1.0.
 * @param client create it once, outside the component, because a new client restarts the read
 * @param log a definition or a name. With `null`, nothing is read and the status stays `connecting`.
 * @example const { records, status } = useLog(client, "orders", { limit: 20 });
 */
export function useLog<Json = unknown>(
  client: Timberline,
  log: string | LogDefinition<unknown, Json> | null,
  options?: ListOptions,
): LiveRecords<Json>;
export function useLog(
  client: Timberline,
  log: string | LogDefinition | null,
  options: ListOptions | FoldOptions<unknown, unknown> = {},
): LiveStatus {
  const definition = log === null ? null : toLogDefinition(log);
  const mode = "reduce" in options ? "fold" : options.limit;
  // A component creates a new definition and new options on every render. Depending on their identity would
  // reconnect each time.
  const { view, store } = useMemo(() => {
    const view = "reduce" in options ? new Fold(options) : new List(options);
    return { view, store: new LogStore<object>(client, definition, view) };
  }, [client, definition?.name, mode]);
  useEffect(() => {
    if (view instanceof Fold && "reduce" in options) view.options = options;
  });
  return useSyncExternalStore(store.subscribe, store.current, store.current);
}

/** A handler's state in one log, and a way to change it. */
export interface LiveHandler<In = unknown, State = unknown, Result = unknown> extends LiveStatus {
  /** Undefined at first, and after a failure. Components share it, so don't change it. */
  readonly state: State | undefined;
  /**
   * Like `Handler.call`, for this log. Calls are applied in their order, because each waits for the previous
   * one. If its `timeout` ends meanwhile, it throws `unreachable`, and is not sent.
   * A call whose outcome is unknown is repeated before the next one, for up to a day, even if you aborted it.
   * The new state can arrive just before or after the result.
   * It stays the same function until the hook's arguments change.
   */
  readonly call: (record: RecordInput<In>, options?: CallOptions) => Promise<Result>;
}

/**
 * Returns a handler's state in one log, and re-renders when it changes. It reconnects automatically, and
 * drops the state after `client.reset()`. Once the log has ended, it fails with `log-not-found`.
 * The types have only the fields and the call that the handler's option `expose` lists.
 *
 * This API may change before 1.0.
 * @param client create it once, outside the component, because a new client restarts the read
 * @param log a definition or a name. With `null`, nothing is read, and `call` rejects with a `TypeError`.
 * @example const { state, status, call } = useHandler<typeof auction>(client, "auction", "lots/vase");
 */
export function useHandler<Declared = unknown>(
  client: Timberline,
  handler: string,
  log: string | LogDefinition | null,
): LiveHandler<
  TypesOf<Declared>["exposedRecord"],
  TypesOf<Declared>["exposedState"],
  TypesOf<Declared>["result"]
>;
export function useHandler(
  client: Timberline,
  handler: string,
  log: string | LogDefinition | null,
): LiveHandler {
  const name = log === null ? null : toLogDefinition(log).name;
  const { store, call } = useMemo(() => {
    const call: LiveHandler["call"] = async (record, options) => {
      if (name === null) throw new TypeError("useHandler can't make a call while its log is null.");
      return client.handler(handler).call(name, record, inOrder(options));
    };
    return { store: stateStore(client, handler, name), call };
  }, [client, handler, name]);
  // A part of the page that hydrates late must match the server's HTML, even if the state has arrived.
  const shown = useSyncExternalStore(store.subscribe, store.current, () => noState);
  return useMemo(() => ({ ...shown, call }), [shown, call]);
}

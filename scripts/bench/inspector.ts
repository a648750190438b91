/** A connection to an inspector: the DevTools protocol over a WebSocket. */
export interface Inspector {
  /** Throws if the protocol answers with an error. */
  call<T>(method: string, params?: Readonly<Record<string, unknown>>): Promise<T>;
  /** Resolves at the next event of this name. */
  next(event: string): Promise<unknown>;
  /** Calls `listener` with the parameters of each event of this name. */
  on<T>(event: string, listener: (params: T) => void): void;
  close(): void;
}

interface Reply {
  readonly id?: number;
  /** The name of an event, which has no id. */
  readonly method?: string;
  readonly params?: unknown;
  readonly result?: unknown;
  readonly error?: { readonly message: string };
}

export async function connectInspector(url: URL): Promise<Inspector> {
  const socket = new WebSocket(url);
  const pending = new Map<number | string, PromiseWithResolvers<unknown>>();
  socket.addEventListener("message", ({ data }) => {
    const { method = "", id = method, result, error } = JSON.parse(String(data)) as Reply;
    if (error === undefined) pending.get(id)?.resolve(result);
    else pending.get(id)?.reject(new Error(error.message));
    pending.delete(id);
  });
  await new Promise((resolve, reject) => {
    socket.addEventListener("open", resolve, { once: true });
    socket.addEventListener("error", () => reject(new Error(`No inspector at ${url}`)), { once: true });
  });
  let lastId = 0;
  return {
    call<T>(method: string, params: Readonly<Record<string, unknown>> = {}): Promise<T> {
      lastId += 1;
      const reply = Promise.withResolvers<unknown>();
      pending.set(lastId, reply);
      socket.send(JSON.stringify({ id: lastId, method, params }));
      return reply.promise as Promise<T>;
    },
    next(event) {
      const arrival = Promise.withResolvers<unknown>();
      pending.set(event, arrival);
      return arrival.promise;
    },
    on<T>(event: string, listener: (params: T) => void): void {
      socket.addEventListener("message", ({ data }) => {
        const { method, params } = JSON.parse(String(data)) as Reply;
        if (method === event) listener(params as T);
      });
    },
    close: () => socket.close(),
  };
}

/** The inspector lists its targets as a browser does, one for each Worker. */
export async function inspectorTarget(url: URL): Promise<URL> {
  const targets = (await (await fetch(`http://${url.host}/json`)).json()) as {
    webSocketDebuggerUrl: string;
  }[];
  const [target] = targets;
  if (target === undefined) throw new Error("The inspector has nothing to inspect");
  return new URL(target.webSocketDebuggerUrl);
}

/** Gives each workerd that starts from now on the function `gc`. */
export function exposeGc(): void {
  // Without the second flag, dead buffers still count for a while after a collection.
  process.env.MINIFLARE_WORKERD_V8_FLAGS = "--expose-gc --no-concurrent-array-buffer-sweeping";
}

type HeapUsage = Record<"usedSize" | "embedderHeapUsedSize" | "backingStorageSize", number>;

/** The size of an isolate's heap and buffers. */
export async function heapBytes(inspector: Inspector): Promise<number> {
  const usage = await inspector.call<HeapUsage>("Runtime.getHeapUsage");
  return usage.usedSize + usage.embedderHeapUsedSize + usage.backingStorageSize;
}

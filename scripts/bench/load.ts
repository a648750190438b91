import { Client } from "undici";
import { quantile } from "./statistics.ts";

export interface LoadRequest {
  readonly method: "GET" | "POST" | "PUT";
  readonly path: string;
  readonly contentType?: string;
  readonly accept?: string;
  readonly body?: string | Uint8Array;
}

export interface LoadOptions {
  readonly url: string;
  readonly connections: number;
  readonly seconds: number;
  /** Returns the sequence of requests of a connection. */
  readonly requests: () => () => LoadRequest;
}

/** A connection to a server, with one request in flight at a time. */
export interface Connection {
  /** Throws if it fails, because a result that includes failures means nothing. */
  request(): Promise<void>;
  close(): Promise<void>;
}

export interface LoadResult {
  readonly requests: number;
  readonly requestsPerSecond: number;
  readonly p50Ms: number;
  readonly p99Ms: number;
}

/** Keeps one HTTP request in flight on each connection. Throws at the first answer that is not a success. */
export function applyLoad({ url, connections, seconds, requests }: LoadOptions): Promise<LoadResult> {
  const open = (): Connection => {
    const client = new Client(url);
    const next = requests();
    return { request: () => send(client, next()), close: () => client.close() };
  };
  return keepBusy(Array.from({ length: connections }, open), seconds);
}

/** Sends one request after the other on each connection, at least one, and closes them. */
export async function keepBusy(connections: readonly Connection[], seconds: number): Promise<LoadResult> {
  const startedAt = performance.now();
  const until = startedAt + seconds * 1_000;
  const latenciesMs: number[] = [];
  const use = async (connection: Connection): Promise<void> => {
    do {
      const sentAt = performance.now();
      await connection.request();
      latenciesMs.push(performance.now() - sentAt);
    } while (performance.now() < until);
    await connection.close();
  };
  await Promise.all(connections.map(use));
  return loadResult(latenciesMs, performance.now() - startedAt);
}

/** Sums up requests that were done within `elapsedMs`. */
export function loadResult(latenciesMs: readonly number[], elapsedMs: number): LoadResult {
  const sorted = latenciesMs.toSorted((a, b) => a - b);
  return {
    requests: sorted.length,
    requestsPerSecond: (sorted.length * 1_000) / elapsedMs,
    p50Ms: quantile(sorted, 0.5),
    p99Ms: quantile(sorted, 0.99),
  };
}

/** Resolves with the last byte of the answer. */
async function send(client: Client, request: LoadRequest): Promise<void> {
  const { method, path, contentType, accept, body = null } = request;
  const headers = {
    ...(contentType === undefined ? {} : { "content-type": contentType }),
    ...(accept === undefined ? {} : { accept }),
  };
  const response = await client.request({ method, path, headers, body });
  const answer = await response.body.arrayBuffer();
  if (response.statusCode >= 300)
    throw new Error(`${method} ${path}: ${response.statusCode} ${new TextDecoder().decode(answer)}`);
}

import { matchesGlob } from "../../core/handlers/pattern.ts";
import { crc32c } from "../../core/raft/crc32c.ts";

/** A handler as the Worker's code declares it. `HandlerOptions` explains the fields. */
export interface Declaration {
  readonly name: string;
  readonly pattern: string;
  /** A time, ms since the epoch; 0: the earliest records. */
  readonly from: number | "tail";
  readonly maxBatchSize: number;
  readonly maxConcurrency: number;
  readonly maxRetries: number;
  readonly retryDelayMs: number;
  readonly timeoutMs: number;
  readonly onFailure: "dead-letter" | "stop";
  run(batch: WireBatch): Promise<unknown>;
  /** Grows whenever the cluster can't serve a request of the Worker's own client. */
  outages(): number;
}

/** A batch whose records are as the HTTP API gives them, but with ids. */
export interface WireBatch {
  readonly log: string;
  readonly records: readonly {
    readonly seq: number;
    readonly timestamp: number;
    readonly headers: Readonly<Record<string, string>>;
    readonly json: unknown;
    id: string;
  }[];
  readonly attempts: number;
  readonly signal: AbortSignal;
}

/** The handlers of this version of the code. The nodes and the runners run the Worker's module, so each knows them (decision 36). */
export const declarations: Declaration[] = [];

export const DEAD_LETTERS = "dead-letters/";

/** Whether a handler gets the records of a log. It gets dead letters only if it asks for them, and never its own. */
export function handles({ name, pattern }: Declaration, log: string): boolean {
  if (log.startsWith("_") || log === DEAD_LETTERS + name) return false;
  return log.startsWith(DEAD_LETTERS) === pattern.startsWith(DEAD_LETTERS) && matchesGlob(pattern, log);
}

/** Tells versions of the code apart whose handlers have other names or patterns. 0: there are no handlers. */
export function fingerprintOf(handlers: readonly Declaration[]): number {
  return crc32c(new TextEncoder().encode(handlers.map(({ name, pattern }) => `${name} ${pattern}`).join()));
}

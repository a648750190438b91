import { bytesToHex, randomBytes } from "@noble/hashes/utils.js";
import type { Context, MiddlewareHandler, Next } from "hono";
import { ProblemError } from "../../protocol/http/problem.ts";
import { requestLogSampleRate } from "../../protocol/platform/variables.ts";
import type { Vars } from "../../protocol/platform/vars.ts";
import type { AppEnv } from "./request-context.ts";

/**
 * Writes a line to the Worker's log for some requests; the variable `TIMBERLINE_LOG_REQUESTS` sets their
 * share. Each node that serves such a request writes a line too, with the same ids. Throws the problem
 * `misconfigured`.
 */
export const logRequests: MiddlewareHandler<AppEnv> = (c, next) => {
  const line = beginLogLine(c.env, () => c.req.header("traceparent"));
  return line === null ? next() : logged(c, next, line);
};

async function logged(c: Context<AppEnv>, next: Next, line: LogLine): Promise<void> {
  c.set("traceparent", line.traceparent);
  await next();
  // Leave out the query, which can contain a token. `c.req.path` would decode some escapes, but not all.
  const request = { method: c.req.method, path: new URL(c.req.url).pathname };
  line.write({ ...request, status: c.res.status, error: c.error, ray: c.req.header("cf-ray") });
}

/** The line of a request that has yet to end. */
export interface LogLine {
  /** The header for the nodes that serve the request. */
  readonly traceparent: string;
  write(request: {
    method: string;
    path: string;
    status: number;
    error?: unknown;
    ray?: string | undefined;
  }): void;
}

/** Returns null if the request is not among those that are logged. Throws the problem `misconfigured`. */
export function beginLogLine(vars: Vars, traceparent?: () => string | undefined): LogLine | null {
  const share = requestLogSampleRate(vars);
  if (share === 0) return null;
  const trace = traceContextOf(traceparent?.());
  if (!isSampled(trace, share)) return null;

  const beganAt = Date.now();
  return {
    traceparent: traceparentOf(trace),
    write({ method, path, status, error, ray }) {
      const ids = { trace_id: trace.traceId, request_id: trace.requestId, ray };
      const outcome = error instanceof ProblemError ? error.kind : status < 400 ? "ok" : "error";
      const what = { method, path, status, outcome, duration_ms: Date.now() - beganAt };
      console.log(JSON.stringify({ kind: "request", ...ids, ...what }));
    },
  };
}

/** Which trace a request belongs to (W3C Trace Context §3.2), and the request's own id in that trace. */
interface TraceContext {
  /** 32 hexadecimal digits. */
  readonly traceId: string;
  /** 16 hexadecimal digits: the id of this request's span. */
  readonly requestId: string;
}

/** Version 00 has exactly these parts; later ones may have more, and there is no version ff. */
const form = /^(?!ff|00.{53}-)[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(?:-.*)?$/;

/**
 * The context of a request: in the trace of its `traceparent`, or in a new trace if the header is absent or
 * invalid.
 */
export function traceContextOf(traceparent: string | undefined): TraceContext {
  const [, traceId = randomHex(16)] = form.exec(traceparent ?? "") ?? [];
  return { traceId, requestId: randomHex(8) };
}

/** The header for requests that this one causes. Its flag says that the trace is recorded. */
export const traceparentOf = ({ traceId, requestId }: TraceContext): string =>
  `00-${traceId}-${requestId}-01`;

/**
 * Whether a trace is in the sampled `share` of all traces. It depends only on the trace's id, so all isolates
 * agree.
 */
export function isSampled({ traceId }: TraceContext, share: number): boolean {
  // The last digits are random, even in the ids of older tracers.
  return Number.parseInt(traceId.slice(-13), 16) < share * 2 ** 52;
}

const randomHex = (bytes: number): string => bytesToHex(randomBytes(bytes));

import type { Outcome } from "../../log/outcome.ts";
import type { AppendCommand } from "../../log/types.ts";
import type { LeaderTerm } from "../../node/layer/layer.ts";
import type { Declaration, Invocation, RunnerReport } from "../rules/invocation.ts";

/** All that handlers can reach at a leader: its term, and the application. */
export interface HandlerDeps extends LeaderTerm {
  readonly app: HandlerHost;
}

/** What a leader needs to run handlers. Each `done` is called exactly once, within a bounded time. */
export interface HandlerHost {
  /** The handlers that the Worker declares. */
  readonly declarations: readonly Declaration[];
  /** Generates an unguessable string. */
  secret(): string;
  /**
   * Invokes one of this node's runners. Each job is reported once, within `timeoutMs` and never at once.
   * `signal` aborts the runs.
   */
  invoke(
    invocation: Invocation,
    timeoutMs: number,
    report: (report: RunnerReport) => void,
    signal?: AbortSignal,
  ): void;
  /**
   * Appends to a log in any shard. If there is no outcome, `done` gets the reason as a string, and the append
   * may still take effect. No code that is newer than `version` has emitted the records.
   */
  append(command: AppendCommand, version: number, done: (answer: Outcome | string) => void): void;
}

/** The timeout of `HandlerHost.append`. */
export const DELIVERY_MS = 10_000;

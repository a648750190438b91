/** Connects a command to its cluster, and tells the user where it writes and why it waits. */
import type { ClusterStatus } from "../../client/cluster-status.ts";
import { Connection } from "../../client/connection.ts";
import { isProblem, type Problem } from "../../client/errors.ts";
import type { Attempt } from "../../client/options.ts";
import { Timberline } from "../../client/timberline.ts";
import { healthOf } from "../../wording/health.ts";
import { lacksMajority } from "../../wording/members.ts";
import { type ClusterAddress, clusterAddressOf, clusterLine } from "./address.ts";
import { type GlobalOptions, globalOptions } from "./command.ts";
import { explainError } from "./failure.ts";
import { say } from "./output.ts";

/** The connections of a command to its cluster. */
export interface Client {
  readonly target: ClusterAddress;
  readonly timberline: Timberline;
  /** A raw connection, for commands that must pass records through without parsing them. */
  readonly connection: Connection;
}

/** Creates a client for the selected cluster, without sending a request. */
export function connect(given: GlobalOptions = globalOptions): Client {
  const target = clusterAddressOf(given);
  const options = {
    ...target,
    onAttempt: reportRetries(target),
    fetch: announceWrites(clusterLine(given)),
    // With a custom `fetch`, the client only opens sockets if it gets this too. Node 20 has none.
    WebSocket: globalThis.WebSocket ?? null,
  };
  return { target, timberline: new Timberline(options), connection: new Connection(options) };
}

/** A `fetch` that prints `line` before the first write, so that no command can forget to name its cluster. */
function announceWrites(line: string | null): (url: string, init: RequestInit) => Promise<Response> {
  let hasWritten = false;
  return (url, init) => {
    if (init.method !== "GET" && !hasWritten) {
      hasWritten = true;
      say(line);
    }
    return fetch(url, init);
  };
}

/** Fetches the status without retries or messages. Returns null on any failure. */
export function tryStatus(target: ClusterAddress): Promise<ClusterStatus | null> {
  const cluster = new Timberline({ ...target, retryForMs: 0 }).cluster();
  return cluster.status().catch(() => null);
}

/** Temporary problems, after which the client tries again. */
const transientProblems: readonly Problem["kind"][] = [
  "unreachable",
  "unexpected-answer",
  "no-leader",
  "unavailable",
  "outcome-unknown",
  "too-many-requests",
];

/**
 * Tells the user, once per outage, that the command is retrying. It waits for the second attempt before
 * saying so, because the client doesn't always retry a write whose outcome is unknown. The exception is a
 * lost majority, which is reported after the first attempt.
 */
function reportRetries(target: ClusterAddress): (attempt: Attempt) => void {
  let isReported = false;
  let before: unknown;
  let limited = 0;
  const explain = async (): Promise<void> => {
    const status = await tryStatus(target);
    const isOver = before === undefined;
    if (status === null || isOver || isReported || !lacksMajority(status)) return;
    say(`${healthOf(status).text} Trying again.`);
    isReported = true;
  };
  return ({ error, attempt }) => {
    const repeated = attempt === 1 ? undefined : before;
    // An account limit ends most commands. Seeing it twice means that a live reader or a consumer is
    // retrying.
    limited = isProblem(error, "account-limit") ? limited + 1 : 0;
    if (limited === 2) say(`${explainError(error)} Trying again.`);
    before = error;
    if (attempt === 1 && isProblem(error, "no-leader")) void explain();
    if (attempt === 1) return;
    const isTransient = isProblem(error, ...transientProblems);
    if (isTransient && !isReported && isProblem(repeated, ...transientProblems))
      say(`${repeated.problem.detail} Trying again.`);
    isReported = isTransient;
  };
}

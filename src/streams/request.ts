import type { Context } from "hono";
import { tryDecodeURIComponent } from "hono/utils/url";
import { type AppEnv, prefixOf } from "../http/env.ts";
import { clusterName, logName } from "../http/parameters.ts";
import { Problem } from "../http/problem.ts";
import type { Operation } from "../http/route.ts";
import { clusterNameIn, MAIN } from "../http/scope.ts";
import { invalidRequest, validated } from "../http/validation.ts";
import * as z from "../http/zod.ts";
import type { Refusal } from "../log/outcome.ts";
import { refusalProblem } from "../routing/refusal.ts";
import { type Api, newest, type Visit, visit } from "../routing/visit.ts";
import { endHeaders } from "./headers.ts";

/** How long a request may take, ms, without its wait. */
export const REQUEST_TIMEOUT_MS = 10_000;

/** A read of a stream sees every write that was acknowledged before. */
export const linearizable = { timeout_ms: REQUEST_TIMEOUT_MS, ...newest } as const;

/** Finds the cluster of a request. Throws the problem `cluster-not-found`. */
export function visitStreams(c: Context<AppEnv>, api: Api): Promise<Visit> {
  return visit(c, api, REQUEST_TIMEOUT_MS);
}

/** An operation on a stream, for the OpenAPI document. All have the same path. */
export type Route = Omit<Operation, "path">;

/** The first segment of the control API's paths, which are not streams (§6). */
const RESERVED_SEGMENT = "__ds";

/** Path parameters of a stream. */
export const streamParams = {
  path: logName.openapi({
    description: "The stream's path: a log's name. A slash in it is written / or %2F.",
    example: "orders/eu",
  }),
};

const params = z.object({ ...streamParams, cluster: clusterName.optional() });
const streamPath = /^\/v1(?:\/clusters\/([^/]+))?\/stream\/(.+)$/;

/** The log in a request's path. Throws the problems `route-not-found` and `invalid-request`. */
export function streamName(c: Context<AppEnv>): string {
  const { path = "", cluster } = c.req.param();
  if (path.split("/", 1)[0] === RESERVED_SEGMENT)
    throw new Problem("route-not-found", `There is no ${prefixOf(c.env)}${c.req.path}.`);
  return validated(params, "path", { path, cluster }).path;
}

/** The log in `Stream-Forked-From`, the path of a stream of the same cluster. Throws `invalid-request`. */
export function sourceName(c: Context<AppEnv>, header: string): string {
  const prefix = prefixOf(c.env);
  const below = header.startsWith(prefix) ? header.slice(prefix.length) : "";
  const [, cluster = MAIN, path = ""] = streamPath.exec(below) ?? [];
  const name = logName.safeParse(tryDecodeURIComponent(path));
  if (name.success && cluster === clusterNameIn(c)) return name.data;
  throw invalidHeader("stream-forked-from", "must be the path of a stream of this cluster");
}

/** Why a stream is not created, with the protocol's status (§4.2, §5.1). */
export function creationRefusal(refusal: Refusal, name: string): Problem {
  switch (refusal.reason) {
    case "log-gone":
      return new Problem("log-exists", `Forks of the deleted stream ${name} still need its messages.`);
    case "log-incomplete":
      return new Problem(refusal.reason, `The stream ${name}, or its source, is being restored.`);
    case "beyond-tail":
      return invalidHeader("stream-fork-offset", "is beyond the source's end, or its sub-offset is");
    default:
      return refusalProblem(refusal, name);
  }
}

/** Why an append or a close is refused, with the protocol's status and headers (§5.2). */
export function writeRefusal(refusal: Refusal, name: string): Problem {
  switch (refusal.reason) {
    case "log-closed":
      return withHeaders(refusalProblem(refusal, name), endHeaders(refusal.tail, true));
    case "stale-producer-epoch":
      return withHeaders(refusalProblem(refusal, name), { "Producer-Epoch": String(refusal.epoch) });
    case "producer-sequence-gap":
      // §5.2.1: a new epoch that does not begin at 0 is an invalid request, not a gap.
      if (refusal.isNewEpoch) return invalidHeader("producer-seq", "must be 0 in a new epoch");
      return withHeaders(refusalProblem(refusal, name), {
        "Producer-Expected-Seq": String(refusal.expectedSeq),
        "Producer-Received-Seq": String(refusal.receivedSeq),
      });
    default:
      return refusalProblem(refusal, name);
  }
}

export function invalidHeader(name: string, message: string): Problem {
  return invalidRequest("header", [{ path: [name], message }]);
}

function withHeaders(problem: Problem, headers: Readonly<Record<string, string>>): Problem {
  return new Problem(problem.kind, problem.message, { ...problem.options, headers });
}

// Who makes a call, how far they are trusted, and which call ids are theirs (decision 66).

import { utf8ToBytes } from "@noble/hashes/utils.js";
import { encodeId } from "../../client/log-definition.ts";
import { type CallRate, defaultCallRate } from "../../log/call-rate.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import { allows, type Grant } from "../../protocol/auth/grant.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import { callProducerId } from "../../protocol/http/producer-id.ts";
import type { WorkerDeclaration } from "../isolate/declarations.ts";
import { mayInspectHandlers } from "../wire/exposure.ts";

/**
 * The most characters of a caller's name as a part of a log's name, which leaves 55 for the other parts.
 *
 * Suppose that a bidder's name has 41 Cyrillic letters, which `encodeId` turns into 248 characters. If that
 * bid won, the handler could not emit to `users/:user/wallet`, and the lot would never close.
 */
const NAME_LENGTH_MAX = 200;

export const CALLER_RULE = `must be a string of 1 to ${NAME_LENGTH_MAX} characters, also after encodeId`;

/** UTF-8 can't hold half of a surrogate pair, so two such names could become the same. */
export const isCallerName = (name: unknown): boolean =>
  typeof name === "string" &&
  name !== "" &&
  name.length <= NAME_LENGTH_MAX &&
  name.isWellFormed() &&
  encodeId(name).length <= NAME_LENGTH_MAX;

/** Throws `forbidden` if the name is too long in the spelling of the handler's family. */
export function assertCallerFits({ name }: Caller, handler: WorkerDeclaration): void {
  if (name !== null && handler.encodeId(name).length > NAME_LENGTH_MAX)
    throw new ProblemError("forbidden", `To call ${handler.name}, the caller ${CALLER_RULE}.`);
}

interface Caller {
  /** What the handler gets as `caller`. */
  readonly name: string | null;
  /**
   * Whether the option `expose` binds the caller. It binds all but those who could append any record and
   * look up any result anyway. So a site that lets its users read everything does not let them send "paid".
   */
  readonly isUser: boolean;
}

/**
 * Decides in whose name a call is made. `named` is the caller that the request asks for. Throws the problem
 * `forbidden`.
 */
export function callerOf(grant: Grant, log: string, named: string | undefined): Caller {
  const isUser = !(mayInspectHandlers(grant) && allows(grant, "append", log));
  // Such an administrator could also restore a backup with any caller in it.
  if (named !== undefined && (isUser || !allows(grant, "admin", "")))
    throw new ProblemError("forbidden", 'Naming a caller needs "read", "append" and "admin" on all logs.');
  const name = named ?? grant.subject ?? null;
  if (name === null || isCallerName(name)) return { name, isUser };
  throw new ProblemError("forbidden", `To make a call, the token's subject ${CALLER_RULE}.`);
}

/**
 * The rate of a caller, with a burst of at least `largestBytes`. Returns null for a grant that names no user,
 * or that could fill the log with appends anyway.
 */
export function rateOf(grant: Grant, largestBytes: number): CallRate | null {
  if (!grant.subject || grant.actions.includes("append")) return null;
  const { callRate = defaultCallRate } = grant;
  return { ...callRate, burstBytes: Math.max(callRate.burstBytes, largestBytes) };
}

/**
 * The producer id under which the log remembers a caller's call.
 *
 * Suppose that the Worker charges Anna, with the id `charge-7` and her as the caller. If she shared its ids,
 * she could use that one first and never pay, or repeat the call to read its result. So a user's ids are
 * apart even from those that are used in her name.
 */
export function producerIdOf({ name, isUser }: Caller, id: string): string {
  if (name === null && !isUser) return callProducerId(id, "");
  return callProducerId(id, fingerprintOf(utf8ToBytes(JSON.stringify([name, isUser]))));
}

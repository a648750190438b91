import type { OwnProblemName } from "../../src/client/errors.ts";
import { type RefusalCode, refusalStatus } from "../../src/protocol/subscriptions/refusal.ts";
import { table } from "./table.ts";

const ofClient: Readonly<Record<OwnProblemName, string>> = {
  unreachable:
    "No answer came, and nothing happened. A write that may have happened throws an `OutcomeUnknownError` instead.",
  "unexpected-answer": "The answer is not of this API, for example that of a proxy. Look at the address.",
  "invalid-value":
    "A value does not fit the schema of the log; `issues` says why. `seq` is the record that was read. If it is null, the value was to be appended, and nothing was.",
  "invalid-signature":
    "The call of a webhook is not genuine, or is too old. Answer it with an error, and do no work.",
};

/** Problems that the client finds itself. */
export function clientProblems(): string {
  return table(
    ["`kind`", "what it means"],
    Object.entries(ofClient).map(([kind, meaning]) => [`\`${kind}\``, meaning]),
  );
}

const ofSubscriptions: Readonly<Record<RefusalCode, string>> = {
  INVALID_REQUEST: "The path, the body or a header is not valid. `message` says what.",
  WEBHOOK_URL_REJECTED: "The webhook's address must be `https` and public.",
  TOKEN_INVALID: "The token is not one that a wake of this subscription gave.",
  SUBSCRIPTION_NOT_FOUND: "There is no subscription with this id.",
  SUBSCRIPTION_ALREADY_EXISTS:
    "There is one with this id and other settings. Delete it first, or take another id.",
  QUOTA_EXCEEDED:
    "The tenant has reached its limit of subscriptions. Delete some, or ask for a higher limit.",
  FENCED:
    "The wake is over, or another worker has it. Stop, and claim again. In the client it is `wake-over`.",
  ALREADY_CLAIMED: "`current_holder` has the wake. Try again after its lease, or wait for the next wake.",
  NO_PENDING_WORK: "No stream has records that were not acknowledged.",
  INVALID_OFFSET: "An offset to acknowledge is not one of a linked stream, or lies beyond its end.",
};

/** Refusals in the form of the Durable Streams protocol. Nothing happened. */
export function subscriptionProblems(): string {
  const rows = Object.entries(ofSubscriptions).map(([code, meaning]) => [
    `\`${code}\``,
    String(refusalStatus[code as RefusalCode]),
    meaning,
  ]);
  return table(["`code`", "status", "what it means"], rows);
}

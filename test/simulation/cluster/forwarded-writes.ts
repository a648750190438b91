import type { Host } from "../../../src/node/host.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { require } from "../checks/finding.ts";

/**
 * Checks that a follower says "nothing happened" only if it knows. A write that it has forwarded may be
 * stored until the leader answers otherwise. Only few callers would show the harm: those that send it again
 * without a producer.
 */
export class ForwardedWrites {
  readonly #unanswered = new WeakSet<object>();
  /** The writes of which a copy was lost. Only a success of the next copy ends that doubt. */
  readonly #lost = new WeakSet<object>();

  watch(host: Host): void {
    const forward = host.forward.bind(host);
    host.forward = (to, request, timeoutMs, give) => {
      this.#unanswered.add(writeIn(request));
      forward(to, request, timeoutMs, (answer, isFlaky) => {
        if (answer !== null) this.#unanswered.delete(writeIn(request));
        else this.#lost.add(writeIn(request));
        give(answer, isFlaky);
      });
    };
  }

  /** Returns the check of an answer that is being given. */
  answered(request: Request, answer: Answer): () => void {
    const isSuccess = answer.kind === "outcome" && answer.outcome.kind !== "refused";
    const wasLost = this.#lost.delete(writeIn(request));
    const isInDoubt = this.#unanswered.delete(writeIn(request)) || (wasLost && !isSuccess);
    const admitsDoubt = answer.kind === "failure" && answer.reason === "outcome-unknown";
    return () => require(!isInDoubt || admitsDoubt, "a lost write is in doubt", () => JSON.stringify(answer));
  }
}

/** The object that a write shares with its forwarded copy. Other requests share nothing. */
function writeIn(request: Request): object {
  if (request.kind === "command") return request.command;
  return request.kind === "commands" ? request.commands : {};
}

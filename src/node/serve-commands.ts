import type { Quota } from "../log/documents.ts";
import { lowered } from "../soft-invariant.ts";
import { answerTo } from "../transport/answers.ts";
import type { Answer, CommandsRequest, Failure, OutcomeAnswer } from "../transport/protocol.ts";
import { failure, type MemberParts } from "./request-context.ts";
import { serveCommand } from "./serve-command.ts";
import { Ticket } from "./ticket.ts";

/**
 * Decides commands in their order. Answers when all have an answer, or at the deadline with what is true of each then.
 * Each step of a restore needs those before it, so none is done after one that was not.
 */
export function serveCommands(
  parts: MemberParts,
  request: CommandsRequest,
  quotas: readonly Quota[],
  ticket: Ticket,
): void {
  const { commands } = request;
  const outcomes = {
    kind: "outcomes",
    answers: new Array<OutcomeAnswer | Failure>(commands.length),
  } as const;
  let left = commands.length;
  const each = commands.map((command, at) => {
    const give = (answer: Answer): void => {
      outcomes.answers[at] = answerTo({ kind: "command", command }, answer);
      left = lowered(left, 1, "the commands without an answer");
      if (left === 0) ticket.answer(outcomes);
    };
    return { command, one: new Ticket(give, () => failure(parts, "timeout")) };
  });
  ticket.ifLate = () => {
    for (const { one } of each) one.answer(one.ifLate());
    return outcomes;
  };
  let undone: Answer | null = null;
  for (const { command, one } of each) {
    if (undone !== null) one.answer(undone);
    else {
      const refusal = serveCommand(parts, command, request, quotas, one);
      if (command.kind === "restore") undone = refusal;
    }
  }
}

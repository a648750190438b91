// Orders a chat's questions and `clear()`. Both append to the chat's index at an expected position. The index
// is the log that names the answers: the history for `chatRoute`, and the list of ids for `Answers`.
//
// A question chooses its position before it creates its answer's log. So each answer that `clearChat` has
// listed is either in the index before the `null` that clears it, or can never get in. An answer that begins
// after that `null` is not on the list, and survives.
//
// The index is emptied, but not deleted. A deletion has no condition, so it could take a newer turn with it.

import { isProblem } from "../errors.ts";
import type { Log } from "../log.ts";
import { type AnswerLog, nullIfLogMissing, tryAppendAt } from "./answer.ts";
import { BadRequestError, chatBusyError } from "./responses.ts";

/**
 * Runs `begin`, which creates the answer's log and tries to enter it in the index. If another question or
 * `clearChat` comes first, this deletes that log and throws a 409.
 */
export async function beginAnswer(answer: AnswerLog, begin: () => Promise<boolean>): Promise<void> {
  const hasBegun = await begin().catch((error: unknown) => {
    if (isProblem(error, "log-not-found")) throw new BadRequestError(409, "This chat was just cleared.");
    throw error;
  });
  if (hasBegun) return;
  await answer.discard();
  throw chatBusyError();
}

/** Empties a chat's index and deletes its answers. If this is interrupted, another call finishes the work. */
export async function clearChat(index: Log, listAnswers: () => AsyncIterable<Log>): Promise<void> {
  for (;;) {
    const before = await nullIfLogMissing(index.describe());
    const answers: Log[] = [];
    for await (const answer of listAnswers()) answers.push(answer);
    if (!(await emptyIfUnchanged(index, before?.tail))) continue;
    for (const answer of answers) await nullIfLogMissing(answer.delete());
    return;
  }
}

/** `tail` is undefined if the index did not exist. */
async function emptyIfUnchanged(index: Log, tail: number | undefined): Promise<boolean> {
  if (tail === undefined) return (await nullIfLogMissing(index.describe())) === null;
  if (!(await tryAppendAt(index, tail, { json: null }))) return false;
  await index.trim(tail + 1);
  return true;
}

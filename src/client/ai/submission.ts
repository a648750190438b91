// Validates what the browser posts, and merges it into the stored history.
//
// The browser is not trusted, and may be out of date. It can add or edit the user's messages, and supply tool
// results and approvals, but it can never write an assistant or system message.

import { SHOWN_IDS_FIELD } from "./events.ts";
import { type ChatMessage, isApprovedCall, withToolResults } from "./messages.ts";
import { BadRequestError } from "./responses.ts";

/** What the AI SDK's transport posts. */
export interface Submission {
  /** All messages that the tab shows, or only its last ones. */
  readonly messages: readonly ChatMessage[];
  /** The ids of all messages that the tab shows, if it may have sent only some. */
  readonly shownIds: ReadonlySet<unknown>;
  /** The other fields. */
  readonly body: Readonly<Record<string, unknown>>;
}

export async function readSubmission(request: Request): Promise<Submission> {
  // This prevents CSRF: a form on another site can send the user's cookies, but not this content type.
  if (!/^application\/json\b/i.test(request.headers.get("Content-Type") ?? ""))
    throw new BadRequestError(415, "The body must have the type application/json.");
  const posted = (await jsonIn(request)) as Record<string, unknown> | null;
  // The AI SDK's guide to persistence sends the last message as `message`.
  const { messages = [posted?.message], [SHOWN_IDS_FIELD]: ids, ...body } = posted ?? {};
  if (!Array.isArray(messages) || messages.length === 0 || !messages.every(isMessage))
    throw new BadRequestError(400, "The body needs `messages`: a list of the AI SDK's UI messages.");
  // Without the ids, one message would look like an edit of the first one, and drop the whole history.
  if (posted?.messages === undefined && !Array.isArray(ids))
    throw new BadRequestError(
      400,
      `A body with only \`message\` needs \`${SHOWN_IDS_FIELD}\`, which the transport adds.`,
    );
  return { messages, shownIds: new Set(Array.isArray(ids) ? ids : []), body };
}

/** This limit leaves room for attached images, and still fits into a Worker's memory. */
const BODY_MIB_MAX = 16;

/** Parses the body, or returns null if it is not JSON. The size limit does not trust `Content-Length`. */
async function jsonIn({ body }: Request): Promise<unknown> {
  let room = BODY_MIB_MAX * 2 ** 20;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      room -= chunk.byteLength;
      if (room < 0) controller.terminate();
      else controller.enqueue(chunk);
    },
  });
  const json = await new Response(body?.pipeThrough(limit)).json().catch(() => null);
  if (room < 0) throw new BadRequestError(413, `The body is larger than ${BODY_MIB_MAX} MiB.`);
  return json;
}

function isMessage(message: Partial<ChatMessage> | null): boolean {
  const { id, role, parts } = message ?? {};
  const hasParts = Array.isArray(parts) && parts.every((part) => typeof part?.type === "string");
  if (typeof id !== "string" || !hasParts) return false;
  return role === "user" ? parts.every(isValidUserPart) : role === "assistant" || role === "system";
}

/** Validates a part of a user's message. A bad one would stay in the history and fail every later turn. */
function isValidUserPart({
  type,
  text,
  url,
  mediaType,
  providerReference,
}: Record<string, unknown>): boolean {
  if (type === "file")
    return typeof mediaType === "string" && (!!providerReference || URL.canParse(String(url)));
  return type === "text" ? typeof text === "string" : String(type).startsWith("data-");
}

const stale = (): BadRequestError =>
  new BadRequestError(409, "This chat has changed in another tab. Reload the page.");

/**
 * Returns the messages for the model to answer. They end with a question, or with an assistant message that
 * continues after a tool call. Unchanged messages remain the same objects, which `beginTurn` relies on.
 * @param isCurrent whether the tab has seen all stored messages. If so, it has left messages out on purpose,
 *   for an edit. If not, they may have come from another tab, and must be kept.
 */
export function mergeSubmission(
  stored: readonly ChatMessage[],
  { messages: sent, shownIds }: Submission,
  isCurrent: boolean,
): ChatMessage[] {
  const sentById = new Map(sent.map((message) => [message.id, message]));
  const all = stored.map((message) => withToolResults(message, sentById.get(message.id)));
  const indexes = new Map(stored.map(({ id }, i) => [id, i]));
  const knownAt = sent.findLastIndex(({ id }) => indexes.has(id));
  const known = sent[knownAt];
  const index = (known && indexes.get(known.id)) ?? -1;

  const answeredAt = sent.findLastIndex(({ role }) => role !== "user");
  const questions = sent.slice(Math.max(knownAt, answeredAt) + 1);
  const lastKept = stored.findLastIndex(({ id }) => id === known?.id || shownIds.has(id));
  // The usual case: the tab has added new questions.
  if (questions.length > 0) return [...(isCurrent ? all.slice(0, lastKept + 1) : all), ...questions];

  const own = stored[index];
  if (known === undefined || known !== sent.at(-1) || known.role !== own?.role) throw stale();
  const later = stored.slice(index + 1);
  if (known.role === "user") {
    // The user has edited a question, or wants its answer regenerated. Everything after it is dropped.
    if (!isCurrent && later.some(({ role }) => role === "user")) throw stale();
    return [...all.slice(0, index), known];
  }
  // Every tab that shows a tool call posts a result for it. Only the first may continue the answer.
  if (later.length > 0 || known.parts.length < own.parts.length) throw stale();
  // An approval is stored when the turn that runs its tool begins. If it is already stored but has no output,
  // the tool may have run just before a stop or a crash. Continuing would run it a second time.
  if (all[index]?.parts.some((part, i) => part === own.parts[i] && isApprovedCall(part)))
    throw new BadRequestError(409, "The approved tool may have run already. Send a new message to continue.");
  return all;
}

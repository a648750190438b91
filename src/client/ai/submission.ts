/** What a page posts, and how much of it gets into the history. */
import { SHOWN_IDS_FIELD } from "./events.ts";
import { type ChatMessage, isApprovedCall, withToolResults } from "./messages.ts";
import { BadRequestError } from "./responses.ts";

/** What the AI SDK's transport posts. */
export interface Submission {
  /** All messages of the page, or only its last ones. */
  readonly messages: readonly ChatMessage[];
  /** The ids of all messages of the page, if it may have sent only some. */
  readonly shownIds: ReadonlySet<unknown>;
  /** The other fields. */
  readonly body: Readonly<Record<string, unknown>>;
}

export async function submissionIn(request: Request): Promise<Submission> {
  // A form on another site can send the user's cookies, but not this type.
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

/** Leaves room for attached images, and fits into a Worker's memory. */
const BODY_MI_BMAX = 16;

/** Null: the body is not JSON. Stops reading a body that is too large, whatever length it declares. */
async function jsonIn({ body }: Request): Promise<unknown> {
  let room = BODY_MI_BMAX * 2 ** 20;
  const limit = new TransformStream<Uint8Array, Uint8Array>({
    transform(chunk, controller) {
      room -= chunk.byteLength;
      if (room < 0) controller.terminate();
      else controller.enqueue(chunk);
    },
  });
  const json = await new Response(body?.pipeThrough(limit)).json().catch(() => null);
  if (room < 0) throw new BadRequestError(413, `The body is larger than ${BODY_MI_BMAX} MiB.`);
  return json;
}

function isMessage(message: Partial<ChatMessage> | null): boolean {
  const { id, role, parts } = message ?? {};
  const hasParts = Array.isArray(parts) && parts.every((part) => typeof part?.type === "string");
  if (typeof id !== "string" || !hasParts) return false;
  return role === "user" ? parts.every(isOfQuestion) : role === "assistant" || role === "system";
}

/** A bad part would stay in the history, and fail each later answer. */
function isOfQuestion({ type, text, url, mediaType, providerReference }: Record<string, unknown>): boolean {
  if (type === "file")
    return typeof mediaType === "string" && (!!providerReference || URL.canParse(String(url)));
  return type === "text" ? typeof text === "string" : String(type).startsWith("data-");
}

const stale = (): BadRequestError =>
  new BadRequestError(409, "This chat has changed in another tab. Load the page again.");

/**
 * The messages that the model answers. They end with a question, or with the assistant's message that goes on
 * after a tool. Unchanged messages keep their identity.
 * @param isCurrent whether the page has seen all stored messages. Only then has it left out messages on
 *   purpose, for an edit
 */
export function merged(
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
  if (questions.length > 0) return [...(isCurrent ? all.slice(0, lastKept + 1) : all), ...questions];

  const own = stored[index];
  if (known === undefined || known !== sent.at(-1) || known.role !== own?.role) throw stale();
  const later = stored.slice(index + 1);
  if (known.role === "user") {
    if (!isCurrent && later.some(({ role }) => role === "user")) throw stale();
    return [...all.slice(0, index), known];
  }
  // Each tab that shows a tool's call posts a result. Only the first one goes on.
  if (later.length > 0 || known.parts.length < own.parts.length) throw stale();
  // An approval is stored when the turn that runs its call begins. A stop or a crash may have lost only the
  // output.
  if (all[index]?.parts.some((part, i) => part === own.parts[i] && isApprovedCall(part)))
    throw new BadRequestError(409, "The approved tool may have run already. Send a new message to go on.");
  return all;
}

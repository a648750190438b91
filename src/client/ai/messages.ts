// Pure functions on the AI SDK's data. A message consists of parts, and is streamed as chunks. The SDK turns
// chunks into a message, and `messageToChunks` does the reverse.

/** The fields of the AI SDK's `UIMessage` that the route uses. */
export interface ChatMessage {
  readonly id: string;
  readonly role: string;
  readonly metadata?: unknown;
  readonly parts: readonly { readonly type: string }[];
}

/** A chunk of a stream, or a part of a message. */
export interface Fields {
  readonly type: string;
  readonly [field: string]: unknown;
}

interface ToolPart extends Fields {
  readonly toolCallId: string;
  readonly state: string;
  readonly approval?: Readonly<Record<string, unknown>>;
}

const isTool = (part: Fields): part is ToolPart =>
  part.type === "dynamic-tool" || part.type.startsWith("tool-");

/**
 * Merges into a stored message what only the browser knows: the outputs of its client-side tools, and the
 * user's approvals. Nothing else is copied, so the browser can't change the input of a call while approving
 * it. Returns `stored` itself if nothing is new.
 */
export function withToolResults(stored: ChatMessage, sent: ChatMessage | undefined): ChatMessage {
  const sentTools = sent?.parts.filter(isTool) ?? [];
  const parts = stored.parts.map((part) => {
    if (!isTool(part)) return part;
    const other = sentTools.findLast(({ toolCallId }) => toolCallId === part.toolCallId);
    return other === undefined ? part : withOutput(withApproval(part, other), other);
  });
  return parts.every((part, i) => part === stored.parts[i]) ? stored : { ...stored, parts };
}

function withApproval(part: ToolPart, sent: ToolPart): ToolPart {
  const { approved, reason } = sent.approval ?? {};
  if (part.state !== "approval-requested" || typeof approved !== "boolean") return part;
  const approval = { ...part.approval, approved, ...(typeof reason === "string" && { reason }) };
  return { ...part, state: "approval-responded", approval };
}

function withOutput(part: ToolPart, { state, output, errorText, preliminary }: ToolPart): ToolPart {
  if (part.state.startsWith("output-") || preliminary === true) return part;
  // Match the SDK in the browser: once a call has an output, it keeps its approval only if it was granted.
  const { approval, ...call } = part;
  const granted = approval?.approved === true ? part : call;
  if (state === "output-available") return { ...granted, state, output };
  return state === "output-error" ? { ...granted, state, errorText: String(errorText) } : part;
}

/** Whether the SDK would run this call at the start of the next answer. */
export const isApprovedCall = (part: Fields): boolean =>
  isTool(part) && part.state === "approval-responded" && part.approval?.approved === true;

/**
 * Leaves out the tool calls that will never get a result, for example after a stop. A model refuses a prompt
 * with such a call.
 */
export function withoutOpenCalls(messages: readonly ChatMessage[]): ChatMessage[] {
  return messages.map((message) => {
    const isContinued = message === messages.at(-1);
    const hasResult = ({ state, approval, preliminary, providerExecuted }: ToolPart) => {
      if (state === "approval-responded") return isContinued || approval?.approved === false;
      if (state === "input-available") return isContinued && providerExecuted === true;
      return state.startsWith("output-") && preliminary !== true;
    };
    return { ...message, parts: message.parts.filter((part) => !isTool(part) || hasResult(part)) };
  });
}

/**
 * Returns the chunks that rebuild a message from scratch. An answer that continues a message must begin with
 * them, because a tab that resumes treats the stream as the whole message.
 */
export function messageToChunks({ id, metadata, parts }: ChatMessage): Fields[] {
  return [{ type: "start", messageId: id, messageMetadata: metadata }, ...parts.flatMap(chunksOfPart)];
}

function chunksOfPart(part: Fields, index: number): Fields[] {
  if (isTool(part)) return chunksOfTool(part);
  const { type, id = `part-${index}`, text, state, providerMetadata, citations } = part;
  if (type === "step-start") return [{ type: "start-step" }];
  // Files, sources and data have the same form as a part and as a chunk.
  if (type !== "text" && type !== "reasoning") return [part];
  return [
    { type: `${type}-start`, id, providerMetadata },
    { type: `${type}-delta`, id, delta: text },
    ...(state === "streaming" ? [] : [{ type: `${type}-end`, id, citations }]),
  ];
}

/**
 * The browser runs its tool when it sees `tool-input-available`. So if a call already has a result, its input
 * is replayed through other chunks, or else the tool would run twice.
 */
function chunksOfTool(part: ToolPart): Fields[] {
  const { type, state, toolCallId, input, rawInput, providerExecuted, title, toolMetadata } = part;
  const dynamic = type === "dynamic-tool";
  const toolName = dynamic ? part.toolName : type.slice("tool-".length);
  const call = { toolCallId, toolName, dynamic, providerExecuted, title, toolMetadata };
  const begun = { ...call, providerMetadata: part.callProviderMetadata };
  const ended = { ...call, providerMetadata: part.resultProviderMetadata };
  const streamed = (inputTextDelta: unknown) => [
    { type: "tool-input-start", ...begun, inputEncoding: part.inputEncoding },
    ...(inputTextDelta === undefined ? [] : [{ type: "tool-input-delta", toolCallId, inputTextDelta }]),
  ];
  const approval = chunksOfApproval(part);
  if (state === "input-streaming") return streamed(rawInput);
  if (state === "output-error") {
    const error = { type: "tool-input-error", ...ended, input: input ?? null, errorText: part.errorText };
    return [...streamed(undefined), ...approval, error];
  }
  if (state === "output-available") {
    const { output = null, preliminary } = part;
    return [
      ...streamed(JSON.stringify(input)),
      ...approval,
      { type: "tool-output-available", ...ended, output, preliminary },
    ];
  }
  const denial = state === "output-denied" ? [{ type: "tool-output-denied", toolCallId }] : [];
  return [{ type: "tool-input-available", ...begun, input }, ...approval, ...denial];
}

function chunksOfApproval({ toolCallId, approval }: ToolPart): Fields[] {
  if (approval === undefined) return [];
  const { id: approvalId, approved, reason, requestReason, descriptor, ...more } = approval;
  const request = { ...more, toolCallId, approvalId, reason: requestReason, approvalDescriptor: descriptor };
  return [
    { type: "tool-approval-request", ...request },
    ...(approved === undefined ? [] : [{ type: "tool-approval-response", approvalId, approved, reason }]),
  ];
}

/**
 * Adds a chunk to a list, merging consecutive deltas of the same part. This saves time, because the SDK
 * copies the whole message for each chunk that it reads.
 */
export function mergeChunk(chunks: Fields[], chunk: Fields): void {
  const last = chunks.at(-1);
  const [key, field] = chunk.type === "tool-input-delta" ? ["toolCallId", "inputTextDelta"] : ["id", "delta"];
  if (last?.type === chunk.type && last[key] === chunk[key] && field in chunk)
    chunks[chunks.length - 1] = { ...last, ...chunk, [field]: `${last[field]}${chunk[field]}` };
  else chunks.push(chunk);
}

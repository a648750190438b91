/**
 * Model answers that survive a browser reload. This module works with the AI SDK and assistant-ui, but
 * imports neither.
 *
 * A later version may redesign or remove this.
 * @experimental
 * @module timberline/ai
 */
export type { AnswerOptions } from "./answer.ts";
export { Answers, type AnswersOptions, type AskModel, type Pieces } from "./answers.ts";
export type { ChatOptions } from "./chat.ts";
export type { ChatMessage } from "./messages.ts";
export { type ChatRoute, type ChatRouteOptions, type ChatTurn, chatRoute } from "./route.ts";
export { type ResumableOptions, resumableTransport } from "./transport.ts";

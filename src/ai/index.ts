/**
 * The entry point of `timberline/ai`: answers of models that survive a reload. It imports none of the libraries that it serves.
 * @module timberline/ai
 */
export type { AnswerOptions } from "./answer.ts";
export { Answers, type AnswersOptions, type AskModel } from "./answers.ts";
export { type ResumableStreamStore, resumableStreamStore, type StoreOptions } from "./store.ts";
export { type ResumableOptions, resumableTransport } from "./transport.ts";

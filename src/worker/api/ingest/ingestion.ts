// Appends the batches of one body, one at a time (decision 78).

import { JSON_TYPE } from "../../../log/decide-append.ts";
import { isRefused, type OutcomeOf, type Refusal } from "../../../log/outcome.ts";
import { appendCommand } from "../../../log/state.ts";
import type { AppendCommand } from "../../../log/types.ts";
import { internalProblem, ProblemError } from "../../../protocol/http/problem.ts";
import type { RequestContext } from "../../../routing/context.ts";
import { refusalProblem } from "../../../routing/refusal.ts";
import { refusalWithoutCreate } from "../logs/append.ts";
import type { UploadProducer } from "./producers.ts";
import { encodeSpans, lineNumberAt, type RecordSpan, type Syntax } from "./records.ts";

/** A checked body, and where it goes. */
interface Upload {
  readonly log: string;
  readonly body: Uint8Array;
  readonly syntax: Syntax;
  readonly batches: readonly (readonly RecordSpan[])[];
  /** Null without a key. */
  readonly producer: UploadProducer | null;
  readonly mayCreate: boolean;
  /** The time limit of each batch, in ms. */
  readonly timeoutMs: number;
}

/** How long a batch waits after `too-many-requests`, in ms. A tenant's appends refill within this time. */
const PAUSE_MS = 1_000;

export class Ingestion {
  readonly #ctx: RequestContext;
  readonly #upload: Upload;
  readonly #firstNonJson: RecordSpan | undefined;
  /**
   * Each batch states the type of the whole body. So a log of JSON refuses the first batch even if only the
   * last line is text, and we need not look the log up.
   */
  #contentType: string | null;
  /** How many batches are known to be stored. */
  #done = 0;
  /** Ties the next batch to the log that has the previous one. */
  #continuation: Pick<AppendCommand, "followsFirstBatch" | "after"> = {};

  constructor(ctx: RequestContext, upload: Upload) {
    this.#ctx = ctx;
    this.#upload = upload;
    this.#firstNonJson = upload.batches.find((spans) => spans.some(isNotJson))?.find(isNotJson);
    this.#contentType = this.#firstNonJson ? null : JSON_TYPE;
  }

  /** Stores all batches. Throws the problem of the batch that failed, with the member `stored`. */
  async run(): Promise<{ readonly stored: number; readonly duplicates: number }> {
    const { batches } = this.#upload;
    let added = 0;
    try {
      for (let spans = batches[0]; spans; spans = batches[this.#done]) {
        const outcome = await this.#append(spans);
        const result = isRefused(outcome) ? outcome.refusal : outcome;
        if ("reason" in result && result.reason !== "batch-trimmed") throw this.#explain(result);
        if (outcome.kind === "appended" && !outcome.duplicate) added += spans.length;
        this.#continuation =
          outcome.kind === "appended" && outcome.producerSeq === null
            ? { after: { seq: outcome.end, epoch: outcome.tailEpoch } }
            : { followsFirstBatch: true };
        // A retry continues after the newest batch that the log has.
        this.#done = (result.producerSeq ?? this.#done) + 1;
      }
    } catch (error) {
      throw withProgress(error instanceof ProblemError ? error : internalProblem(error), this.#stored);
    }
    return { stored: this.#stored, duplicates: this.#stored - added };
  }

  get #stored(): number {
    return this.#upload.batches.slice(0, this.#done).reduce((sum, { length }) => sum + length, 0);
  }

  async #append(spans: readonly RecordSpan[]): Promise<OutcomeOf<AppendCommand>> {
    const { log, body, syntax, producer, mayCreate } = this.#upload;
    const contentType = this.#contentType;
    const command = appendCommand(log, encodeSpans(body, spans, contentType === JSON_TYPE), {
      contentType,
      producer: producer && { ...producer, seq: this.#done },
      ...(mayCreate && { creates: "untyped" }),
    });
    const outcome = await this.#send({ ...command, ...this.#continuation });
    if (!isRefused(outcome) || outcome.refusal.reason !== "content-type-mismatch") return outcome;
    // A log of text takes any lines, also if all of this body's happen to be JSON. And a log of JSON takes
    // any JSON, also with half an emoji.
    this.#contentType = syntax === "json" ? JSON_TYPE : null;
    return this.#contentType === contentType ? outcome : this.#append(spans);
  }

  async #send(command: AppendCommand): Promise<OutcomeOf<AppendCommand>> {
    const { api, scope, shard } = this.#ctx;
    const deadline = api.world.now() + this.#upload.timeoutMs;
    for (;;) {
      // This renews the permit for the body, which would otherwise expire while we still hold it.
      scope.workingSet?.add(0);
      try {
        return await api.shards.command({ ...scope, deadline }, shard, command);
      } catch (error) {
        // Suppose that a tenant may append five times a second, and sends ten batches without a key. If we
        // gave up here, each retry would store the first five again, and never the rest.
        const isThrottled = error instanceof ProblemError && error.kind === "too-many-requests";
        if (!isThrottled || this.#done === 0 || api.world.now() + PAUSE_MS >= deadline) throw error;
        await api.world.sleep(PAUSE_MS);
      }
    }
  }

  #explain(refusal: Refusal): ProblemError {
    const { log, body, batches, mayCreate } = this.#upload;
    switch (refusal.reason) {
      case "stale-producer-epoch":
        return new ProblemError("batch-mismatch", "This key was already used for a different body.");
      case "producer-sequence-gap":
        return refusalProblem({ reason: "overtaken" }, log);
      case "handler-behind": {
        // Senders drop a body that gets a 409, although this refusal will pass.
        const { kind, message, options } = refusalProblem(refusal, log);
        return new ProblemError(kind, message, { ...options, status: 503, headers: { "Retry-After": "5" } });
      }
      case "content-type-mismatch": {
        const line = lineNumberAt(body, (this.#firstNonJson ?? batches[0]?.[0])?.start ?? 0);
        const what = this.#firstNonJson ? "is not a JSON object or array" : "was sent as JSON";
        const detail = `Line ${line} ${what}, but the log has the media type ${refusal.contentType}.`;
        const members = { line, content_type: refusal.contentType };
        return new ProblemError(refusal.reason, detail, { members });
      }
      default:
        return mayCreate ? refusalProblem(refusal, log) : refusalWithoutCreate(refusal, log);
    }
  }
}

const isNotJson = ({ format }: RecordSpan): boolean => format !== "json";

function withProgress({ kind, message, options }: ProblemError, stored: number): ProblemError {
  const detail =
    stored === 0 ? message : `At least ${stored} records were stored. Then a batch failed: ${message}`;
  return new ProblemError(kind, detail, { ...options, members: { ...options.members, stored } });
}

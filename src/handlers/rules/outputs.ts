/**
 * How outputs are appended. Those that can't be in their position's transaction have a producer, so that any
 * leader may send them again. Its id contains spaces, so no client can use it.
 */
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { JSON_TYPE } from "../../log/decide-append.ts";
import { PRODUCER_MEMORY_MS } from "../../log/limits.ts";
import type { Outcome } from "../../log/outcome.ts";
import { slotOfLog } from "../../log/slot.ts";
import { appendCommand } from "../../log/state.ts";
import type { AppendCommand } from "../../log/types.ts";
import type { Incarnation } from "../../log/view.ts";
import type { Outbox, Output } from "./state.ts";

/** The producer epochs reserved for each outbox. No job has this many outputs. */
const EPOCHS_PER_OUTBOX = 1_024;

/**
 * The producer of a handler's outputs from one source. It stays the same when the source begins again.
 * Suppose that an erasure removes an output that is in flight, and the next incarnation emits another. If the
 * first one arrives last, its stale epoch keeps it out. The name is hashed, because the target outlives it.
 * The slot is included because epochs from different shards can't be compared.
 */
export function outboxProducer(handler: string, nonce: string, source: Incarnation): string {
  const digest = sha256(new TextEncoder().encode(source.name)).subarray(0, 16);
  return `handler ${handler} ${nonce}.${slotOfLog(source)}.${bytesToHex(digest)}`;
}

/**
 * Numbers outputs so that their targets can deduplicate them. `producer` stands for the handler and the
 * source log. Each output is batch 0 of a new epoch, which avoids keeping a counter for every target. Epochs
 * are derived from the Raft index, which keeps growing across elections and splits.
 */
export function createOutbox(
  outputs: readonly Output[],
  producer: string,
  index: number,
  now: number,
): Outbox {
  const numbered = outputs.map((output, at) => ({ ...output, epoch: index * EPOCHS_PER_OUTBOX + at }));
  return { decidedAt: now, producer, outputs: numbered, retry: null };
}

/** The append that delivers an output. A log that it creates is untyped, as later outputs may not be JSON. */
export function outputAppendCommand(
  output: Output,
  producer: { id: string; epoch: number } | null,
): AppendCommand {
  return appendCommand(output.log, output, {
    producer: producer && { ...producer, seq: 0 },
    contentType: output.isJson ? JSON_TYPE : null,
    creates: "untyped",
    ...(output.schemas && { schemas: output.schemas }),
  });
}

/**
 * What became of an attempt to append an output. An output that is `refused` becomes a dead letter. One that
 * is `delayed` is sent again.
 */
export type DeliveryOutcome =
  | { readonly kind: "stored" }
  | { readonly kind: "refused" | "delayed"; readonly why: string };

/** Interprets the answer to an append. A string says why there is no outcome. */
export function deliveryOutcomeOf(answer: Outcome | string): DeliveryOutcome {
  if (typeof answer === "string") return { kind: "delayed", why: answer };
  if (answer.kind !== "refused") return { kind: "stored" };
  const { reason: why } = answer.refusal;
  switch (why) {
    // The next output to a log is only sent once the previous one is stored, so a stale epoch was stored.
    case "stale-producer-epoch":
    case "batch-trimmed":
      return { kind: "stored" };
    case "moved":
    case "overtaken":
    case "handler-behind":
    case "log-incomplete":
      return { kind: "delayed", why };
    case "log-not-found":
      return {
        kind: "refused",
        why: `${why}. It was deleted or has expired. Create it again before a retry`,
      };
    default:
      return { kind: "refused", why };
  }
}

/**
 * Whether delivering an output again could store it twice. Suppose that it was delivered, but its shard went
 * down for a week before recording that. By then the target may have trimmed the records and forgotten their
 * producer. The check leaves a margin of one day.
 */
export const mayDeliverTwice = (decidedAt: number, now: number): boolean =>
  now - decidedAt > PRODUCER_MEMORY_MS * (6 / 7);

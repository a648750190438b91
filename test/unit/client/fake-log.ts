import { withFingerprint } from "../../../src/log/fingerprint.ts";
import { appendCommand, createCommand, defaultSettings } from "../../../src/log/state.ts";
import type { Command, ProducerTuple } from "../../../src/log/types.ts";
import { appendedJson } from "../../../src/protocol/records/appended.ts";
import { refusalProblem } from "../../../src/routing/refusal.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";

/** An append, as a session sends it. */
export interface Append {
  readonly producer: ProducerTuple;
  readonly records: readonly { readonly json?: unknown; readonly data?: string }[];
  readonly expected_seq?: number;
  readonly fencing_token?: string;
  readonly close?: boolean;
}

const now = 1_000;

/** The log `orders`, which decides by the rules of the server. It takes only JSON. */
export class FakeLog {
  /** The values of all records that it ever had, by their sequence numbers. */
  readonly values: unknown[] = [];
  readonly #machine = new Machine();

  constructor() {
    this.create();
  }

  create(): void {
    this.run(createCommand("orders", { settings: { ...defaultSettings, contentType: "application/json" } }));
  }

  run(command: Command): void {
    run(this.#machine, [command], { now });
  }

  /** Throws the problem of a refusal. */
  append({
    producer,
    records,
    expected_seq,
    fencing_token,
    close = false,
  }: Append): ReturnType<typeof appendedJson> {
    const isJson = records.every(({ json }) => json !== undefined);
    const batch = { count: records.length, records: new TextEncoder().encode(JSON.stringify(records)) };
    const command = appendCommand("orders", batch, {
      producer: withFingerprint(producer, batch.records),
      expectedSeq: expected_seq ?? null,
      fencingToken: fencing_token ?? null,
      closes: close,
      contentType: isJson ? "application/json" : null,
    });
    const outcome = this.#machine.run(command);
    if (outcome.kind === "refused") throw refusalProblem(outcome.refusal, "orders");
    if (outcome.kind !== "appended") throw new Error(`an append was ${outcome.kind}`);
    if (!outcome.duplicate) this.values.push(...records.map(({ json }) => json));
    return appendedJson(outcome);
  }
}

/** Converts the steps of a restore from the commit a38fe576 into today's, and lists what they can't hold. */

import { randomInt } from "node:crypto";
import { encodeWith } from "../../src/base/packed.ts";
import { sortableNumber } from "../../src/base/sortable.ts";
import { handlerSteps } from "../../src/handlers/backup/steps.ts";
import { uncoveredPatterns } from "../../src/handlers/rules/admission.ts";
import type { CallResult } from "../../src/handlers/rules/app-state.ts";
import * as codecs from "../../src/handlers/rules/codecs.ts";
import type { StepValue } from "../../src/handlers/rules/restore.ts";
import type { HandlerControl, Output } from "../../src/handlers/rules/state.ts";
import { asEarlyProducer } from "../../src/log/early-batches.ts";
import { restoredEpochs } from "../../src/log/epochs.ts";
import { withFingerprint } from "../../src/log/fingerprint.ts";
import { isBeingRestored } from "../../src/log/state.ts";
import type { BatchStep, ProducerTuple, RestoreCommand, RestoreStep } from "../../src/log/types.ts";
import type { FoundRestore } from "../../src/tools/cli/backup/earlier-runs.ts";
import { formatCount } from "../../src/wording/text.ts";
import type { OldBackup } from "./old-cluster.ts";
import {
  decodeOld,
  type OldHandlerStep,
  type OldLog,
  type OldProducer,
  type OldStep,
  type OldValues,
} from "./old-formats.ts";

/** Today's controls also hold the patterns, which the old version kept with its watermarks. */
export function controlsOf({ controls, patterns, logs }: OldBackup): ReadonlyMap<string, HandlerControl> {
  const found = Map.groupBy(
    logs.flatMap(({ handlers }) => handlers),
    ({ name }) => name,
  );
  const converted = new Map<string, HandlerControl>();
  for (const [name, control] of controls) {
    const watermarks = found.get(name)?.flatMap(({ passes }) => passes.watermarks) ?? [];
    const used = [...new Set(watermarks.map(({ pattern }) => pattern))];
    const pattern = patterns.get(name) ?? used.at(-1) ?? null;
    const formerPatterns = uncoveredPatterns({ pattern: null, formerPatterns: used }, pattern);
    converted.set(name, { ...control, pattern, formerPatterns });
  }
  return converted;
}

export class Conversion {
  /** What the new cluster lacks. It is complete once `steps` has ended. */
  readonly losses: string[] = [];
  readonly #backup: OldBackup;
  readonly #restore: FoundRestore;
  readonly #controls: ReadonlyMap<string, HandlerControl>;
  readonly #epoch = randomInt(2 ** 47);
  /** The producer of each log's last batch so far. */
  readonly #lastProducers = new Map<OldLog, ProducerTuple | null>();
  /** The positions of the calls that still have a result, for each log. */
  readonly #calls: ReadonlyMap<OldLog, ReadonlySet<number>>;
  /** What the current handler has in the current log. It goes out with the cursor. */
  #values: StepValue[] = [];

  constructor(backup: OldBackup, restore: FoundRestore) {
    this.#backup = backup;
    this.#restore = restore;
    this.#controls = controlsOf(backup);
    this.#calls = new Map(backup.logs.map((log) => [log, new Set(resultsIn(log).map(({ seq }) => seq))]));
    for (const log of backup.logs.filter(({ deleted }) => !deleted)) {
      if (isBeingRestored(log))
        this.losses.push(`the rest of ${log.name}, whose import or restore never ended`);
      if (log.hasGap)
        this.losses.push(`the records of ${log.name} before ${log.state.earliest}, as its archive has a gap`);
    }
  }

  async *steps(): AsyncGenerator<RestoreCommand> {
    const { from, tails } = this.#restore;
    const logs = new Map(this.#backup.logs.map((log) => [log.name, log]));
    for await (const { name, step: old } of this.#backup.steps()) {
      const log = logs.get(name);
      const steps = old.kind === "forgotten" ? [old] : log ? this.#convert(log, old) : [];
      for (const step of steps) {
        const isStored = step.kind === "batch" && step.start + step.count <= (tails.get(name) ?? 0);
        if (!isStored) yield { kind: "restore", name, from, step };
      }
    }
  }

  #convert(log: OldLog, step: OldStep): readonly RestoreStep[] {
    if ("handler" in step) return this.#convertHandler(log, step);
    switch (step.kind) {
      case "begin": {
        const epochs = restoredEpochs(log.state, log.tail, this.#epoch);
        return [{ ...step, epochs, trimmedTo: log.deleted ? log.tail : log.state.earliest }];
      }
      case "batch": {
        const producer = step.producer && this.#batchProducer(log, step.producer, step);
        this.#lastProducers.set(log, producer);
        return [{ ...step, producer }];
      }
      case "finish": {
        const closedBy = this.#closer(log, step.state.closedBy);
        return [{ ...step, producer: this.#closer(log, step.producer), state: { ...step.state, closedBy } }];
      }
      default:
        return [step];
    }
  }

  /** Today's fingerprint can only be computed from the records, so that of a trimmed batch is lost. */
  #batchProducer(
    log: OldLog,
    { fingerprint, ...old }: OldProducer,
    { start, records }: Pick<BatchStep, "start" | "records">,
  ) {
    if (records.length === 0 && this.#calls.get(log)?.has(start) && !log.deleted)
      this.losses.push(`the result of the call ${old.id} in ${log.name}, whose record is trimmed`);
    // Durable Streams and `emit` send no fingerprint.
    return fingerprint === undefined ? old : asEarlyProducer(old, records);
  }

  /** A producer closes a log either with the last batch, or without records. */
  #closer(log: OldLog, old: OldProducer | null): ProducerTuple | null {
    if (old === null) return null;
    const last = this.#lastProducers.get(log);
    const isLast = last?.id === old.id && last.epoch === old.epoch && last.seq === old.seq;
    if (isLast) return last;
    const { fingerprint, ...numbers } = old;
    return fingerprint === undefined ? numbers : withFingerprint(numbers);
  }

  #convertHandler(log: OldLog, step: OldHandlerStep): readonly RestoreStep[] {
    if (step.kind === "cursor") return this.#convertCursor(log, step);
    if (step.kind === "results") this.#values.push(...decodeOld(step.kind, step.value).map(resultValue));
    if (step.kind === "letters")
      for (const letter of decodeOld(step.kind, step.value)) this.#addLetter(log, step.handler, letter);
    if (step.kind === "timer") {
      // The old cluster keeps running and fires it. With a copy, its record would be handled in both.
      const { output, at } = decodeOld(step.kind, step.value);
      const due = new Date(at).toISOString();
      this.losses.push(`a pending timer of ${step.handler}, due at ${due}: ${describeOutput(log, output)}`);
    }
    return [];
  }

  /**
   * A record's letter has the creation time of its log as its origin, which is also the id of the copy's
   * first epoch. But suppose that a log was deleted, and then imported again. The new log has the same
   * creation time, so a retry would apply the old log's record to its state.
   */
  #addLetter(log: OldLog, handler: string, { isInOldState, ...letter }: OldValues["letters"][number]): void {
    const { createdAt, restored, changedAt } = log.state;
    const mayBeOfEarlierLog =
      restored !== null &&
      letter.output === null &&
      letter.origin >= sortableNumber(createdAt) &&
      letter.failedAt < changedAt.incarnation;
    if (isInOldState || (mayBeOfEarlierLog && !log.deleted))
      this.losses.push(`the dead letter of ${handler} for record ${letter.seq} of ${log.name}`);
    else this.#values.push(["letter", encodeWith(codecs.letter, letter)]);
  }

  #convertCursor(log: OldLog, step: OldHandlerStep & { readonly kind: "cursor" }): readonly RestoreStep[] {
    const { handler: name } = step;
    const control = this.#controls.get(name);
    if (control === undefined) throw new Error(`the handler ${name} has a cursor but no control`);
    const old = decodeOld("cursor", step.value);
    for (const output of old.outbox?.outputs ?? [])
      this.losses.push(`an undelivered output of ${name}: ${describeOutput(log, output)}`);
    // Only a handler that no longer reads this log can have either: see `unfinishedWork`.
    if (old.replay !== null || old.redrives.length > 0)
      this.losses.push(`the unfinished replay or retries of ${name} in ${log.name}`);

    const position = Math.max(old.position, old.replay?.until ?? 0);
    const stateStart = control.hasState && control.from === 0 ? Math.min(position, log.state.start) : null;
    const cursor = { ...old, position, stateStart, replay: null, outbox: null, redrives: [] };
    const values = [...this.#values, ...stateValues(step.state)];
    this.#values = [];
    const passes = { scans: [], replay: null };
    const found = { name, control, passes, incarnation: { ...log, index: log.id }, cursor, values };
    const steps = handlerSteps(found, { extent: "cluster", tail: log.tail, seek: () => 0 });
    return Array.from(steps, (value) => ({ kind: "layer", value }));
  }
}

const resultsIn = ({ handlers }: OldLog): readonly CallResult[] =>
  handlers.flatMap(({ results, appState }) => [...results.flat(), ...(appState?.results ?? [])]);

const resultValue = (result: CallResult): StepValue => ["result", encodeWith(codecs.callResult, result)];

function* stateValues(encoded: Uint8Array | null): Generator<StepValue> {
  // The old version applied every call. Without this, the handler would stop at the first one in a backlog.
  yield ["accepted", encodeWith(codecs.accepted, { versions: [], firstCall: 0 })];
  if (encoded === null) return;
  const { state: json, results } = decodeOld("state", encoded);
  yield* results.map(resultValue);
  if (json === null) return;
  const state = { json, version: 0, fields: Object.keys(JSON.parse(json)) };
  yield ["state", encodeWith(codecs.appState, { state, revision: 1 })];
}

const describeOutput = ({ name }: OldLog, { count, log, seq }: Output): string =>
  `${formatCount(count, "record")} for ${log}, from record ${seq} of ${name}`;

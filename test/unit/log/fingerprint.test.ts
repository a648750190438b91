import { describe, expect, test, vi } from "vitest";
import { decide } from "../../../src/log/decide.ts";
import { FINGERPRINT_PATTERN, fingerprintOf, withFingerprint } from "../../../src/log/fingerprint.ts";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { AppendCommand, Command, ProducerTuple } from "../../../src/log/types.ts";
import { Machine, run } from "../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../support/node/database/fixture.ts";

test.each([
  ["", "e3b0c44298fc1c149afbf4c8996fb92427ae41e464"],
  ["abc", "ba7816bf8f01cfea414140de5dae2223b00361a396"],
])("the fingerprint of %j is the start of its SHA-256 hash, at any alignment", (text, hash) => {
  const fingerprint = fingerprintOf(new TextEncoder().encode(` ${text}`).subarray(1));
  expect(fingerprint).toBe(Buffer.from(hash, "hex").toString("base64"));
  expect(fingerprint).toMatch(FINGERPRINT_PATTERN);
});

test("a large batch has the same fingerprint in a runtime without `node:crypto`", () => {
  const bytes = Uint8Array.from({ length: 10_000 }, (_, at) => at).subarray(1);
  const native = fingerprintOf(bytes);
  const builtins = vi.spyOn(process, "getBuiltinModule").mockReturnValueOnce(undefined);
  expect(fingerprintOf(bytes)).toBe(native);
  expect(builtins).toHaveBeenCalledWith("node:crypto");
  builtins.mockRestore();
});

const first = { id: "p", epoch: 0, seq: 0 };

/** An append of the native API, with one record that consists of the byte `fill`. */
function native(fill: number, tuple: Partial<ProducerTuple> = {}): AppendCommand {
  const command = appendTo("a", { fill });
  return { ...command, producer: withFingerprint({ ...first, ...tuple }, command.records) };
}

const close: Command = { kind: "close", name: "a", producer: withFingerprint(first) };

function after(...commands: readonly Command[]): Machine {
  const machine = new Machine();
  run(machine, [createCommand("a"), ...commands]);
  return machine;
}

function answerTo(machine: Machine, command: Command) {
  const decision = decide(command, machine.view, 1_000);
  if (decision.kind === "propose") return "stored";
  return decision.outcome.kind === "refused" ? decision.outcome.refusal : decision.outcome;
}

const mismatch = (start: number, end: number) => ({ reason: "batch-mismatch", start, end, timestamp: 1_000 });

describe("a number that was used", () => {
  test.each([0, 1, 2])("takes only the same records again: batch %i of three", (seq) => {
    const machine = after(...[0, 1, 2].map((at) => native(at, { seq: at })));
    expect(answerTo(machine, native(seq, { seq }))).toMatchObject({ start: seq, duplicate: true });
    expect(answerTo(machine, native(9, { seq }))).toEqual(mismatch(seq, seq + 1));
  });

  test("takes any records without a fingerprint, as from Durable Streams or `emit`", () => {
    const machine = after(native(1, { nonce: 5 }));
    expect(answerTo(machine, appendTo("a", { fill: 2, producer: first }))).toMatchObject({ duplicate: true });
  });

  test("can't be a close once and an append once", () => {
    expect(answerTo(after(native(1)), close)).toEqual(mismatch(0, 1));
    expect(answerTo(after(close), native(1))).toEqual(mismatch(0, 0));
    expect(answerTo(after(close), close)).toMatchObject({ duplicate: true });
  });

  test("is still compared if it closed the log long ago", () => {
    const machine = after({ ...native(1), closes: true });
    run(machine, [{ kind: "trim", name: "a", before: 1 }], { now: 2 * PRODUCER_MEMORY_MS });
    expect(answerTo(machine, native(1))).toMatchObject({ reason: "batch-trimmed" });
    expect(answerTo(machine, native(2))).toMatchObject({ reason: "log-closed" });
  });

  test("is free in a fork", () => {
    expect(answerTo(after(native(1), forkOf("a", "b")), { ...native(2), name: "b" })).toBe("stored");
  });
});

test("an epoch belongs to the instance that appends first", () => {
  const machine = after(native(1, { nonce: 5 }));
  for (const other of [{ nonce: 6 }, { nonce: 6, seq: 1 }, { nonce: 6, seq: 2 }, {}])
    expect(answerTo(machine, native(1, other))).toEqual({ reason: "stale-producer-epoch", epoch: 0 });
  expect(answerTo(machine, native(1, { nonce: 5 }))).toMatchObject({ duplicate: true });
  expect(answerTo(machine, native(1, { nonce: 5, seq: 1 }))).toBe("stored");
  expect(answerTo(machine, native(1, { nonce: 6, epoch: 1 }))).toBe("stored");
});

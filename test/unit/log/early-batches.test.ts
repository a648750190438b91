/** A batch that schema 2 has stored is a duplicate of its retry, and of no other batch. */
import { blake3 } from "@noble/hashes/blake3.js";
import fc from "fast-check";
import { expect, it } from "vitest";
import { convertFingerprint, isOfSchema2 } from "../../../src/log/early-batches.ts";
import { withFingerprint } from "../../../src/log/fingerprint.ts";
import { CALL_HEADER, PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { encodeRecords } from "../../../src/log/records.ts";
import { appendCommand } from "../../../src/log/state.ts";
import { type RestoreCommand, type RestoreStep, toSeq } from "../../../src/log/types.ts";
import { callProducerId } from "../../../src/protocol/http/producer-id.ts";
import { outcomeAfter } from "../../support/log/deciding.ts";
import { Machine } from "../../support/log/state-machine/machine.ts";

const oldFingerprint = (records: Uint8Array) =>
  Buffer.from(blake3(records, { dkLen: 21 })).toString("base64");

const recordOf = (text: string, callee: string | null) =>
  encodeRecords([
    { format: "text", headers: callee ? [[CALL_HEADER, callee]] : [], value: Buffer.from(text) },
  ]);

function restoreOf(stored: Uint8Array, sent: Uint8Array, isTrimmed: boolean): RestoreCommand[] {
  const records = isTrimmed ? new Uint8Array(0) : stored;
  const fingerprint = convertFingerprint(oldFingerprint(sent), records);
  const producer = { id: "key", epoch: 0, seq: 0, fingerprint };
  const [start, tail] = [toSeq(0), toSeq(1)];
  const state = { closed: false, closedBy: null, fencingToken: null, writerSeq: null };
  const last = { state: { ...state, earliest: isTrimmed ? tail : start }, producer: null, deleted: false };
  const steps: RestoreStep[] = [
    { kind: "begin", start, beyond: start, createdAt: 10, contentType: null, fork: null },
    { kind: "batch", start, count: 1, timestamp: 10, records, producer },
    { kind: "finish", tail, timestamp: 10, ...last },
  ];
  return steps.map((step) => ({ kind: "restore", name: "a", from: "file", step }));
}

const send = (id: string, records: Uint8Array, sent = records) =>
  appendCommand("a", { count: 1, records }, { producer: withFingerprint({ id, epoch: 0, seq: 0 }, sent) });

const duplicate = { kind: "appended", start: 0, duplicate: true };
const mismatch = { kind: "refused", refusal: { reason: "batch-mismatch" } };

it("an append, trimmed or not", () => {
  fc.assert(
    fc.property(fc.string(), fc.boolean(), (text, isTrimmed) => {
      const records = recordOf(text, null);
      const restore = restoreOf(records, records, isTrimmed);
      expect(outcomeAfter(restore, send("key", records))).toMatchObject(duplicate);
      expect(outcomeAfter(restore, send("key", recordOf(`${text}!`, null)))).toMatchObject(mismatch);
      expect(outcomeAfter(restore, send("other", records))).toMatchObject({ start: 1, duplicate: false });
    }),
  );
});

it("a call, whoever repeats it, and whatever its schema has made of it", () => {
  const forms = fc.constantFrom("whole", "trimmed", "rewritten");
  fc.assert(
    fc.property(fc.string(), fc.option(fc.string()), forms, (text, caller, form) => {
      const sent = form === "rewritten" ? `${text} ` : text;
      const restore = restoreOf(recordOf(text, "bill"), recordOf(sent, "bill"), form === "trimmed");
      const parties = caller === null ? "bill" : `bill ${caller}`;
      const call = (id: string, stored: string) =>
        send(
          callProducerId(id, caller === null ? "" : "digest"),
          recordOf(stored, parties),
          recordOf(sent, parties),
        );
      expect(outcomeAfter(restore, call("key", text))).toMatchObject(duplicate);
      expect(outcomeAfter(restore, call("key", `${text}!`))).toMatchObject(mismatch);
      expect(outcomeAfter(restore, call("other", text))).toMatchObject({ start: 1, duplicate: false });
    }),
  );
});

it("a week later, only a trusted caller without a name still shares an early call's id", () => {
  const records = recordOf("a", "bill");
  const machine = new Machine();
  for (const step of restoreOf(records, records, false)) machine.run(step);
  machine.now = 10 + PRODUCER_MEMORY_MS;
  const repeatAs = (owner: string) => machine.run(send(callProducerId("key", owner), records));
  expect(repeatAs("")).toMatchObject(duplicate);
  expect(repeatAs("digest")).toMatchObject({ start: 1, duplicate: false });
  expect(repeatAs("digest")).toMatchObject({ start: 1, duplicate: true });
});

it("an import tells such a batch from a later one", () => {
  fc.assert(
    fc.property(fc.string(), fc.constantFrom(null, "bill"), (text, callee) => {
      const records = recordOf(text, callee);
      const old = { id: "key", epoch: 0, seq: 0, fingerprint: oldFingerprint(records) };
      const later = withFingerprint({ ...old, id: callee ? callProducerId("key", "") : "key" }, records);
      expect([old, later ?? old].map((producer) => isOfSchema2(producer, records))).toEqual([true, false]);
    }),
  );
});

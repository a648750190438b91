import fc from "fast-check";
import { describe, expect, test } from "vitest";
import { CodecError } from "../../../../src/base/packed.ts";
import { decodeRecords, encodeRecords, type RawRecord } from "../../../../src/log/records.ts";
import { createCommand, defaultLogState } from "../../../../src/log/state.ts";
import { type StoredBatch, toSeq } from "../../../../src/log/types.ts";
import {
  decodeReply,
  decodeRequest,
  encodeReply,
  encodeRequest,
} from "../../../../src/protocol/transport/request-codec.ts";
import type { Answer, PageResult, Request } from "../../../../src/protocol/transport/requests.ts";
import { packWire } from "../../../../src/protocol/transport/wire-format.ts";
import { toIndex } from "../../../../src/raft/types.ts";

const request = { kind: "read-index" } as const;
const answer: Answer = { kind: "read-index", index: toIndex(7) };
const call = { request, timeoutMs: 100, forwarded: true, knownIndex: null };
const members = { members: [{ id: 4, region: "oc" }], configurationIndex: toIndex(9) };

describe("a call and its reply", () => {
  test.each([toIndex(9), null])("decode to the encoded ones: known %j", (knownIndex) => {
    expect(decodeRequest(encodeRequest({ ...call, knownIndex }))).toEqual({ ...call, knownIndex });
  });

  test.each([[members], [null]])("decode to the encoded ones: members %j", (sentMembers) => {
    const reply = { answer, members: sentMembers, arrivedAt: 5 };
    expect(decodeReply(request, encodeReply(reply))).toEqual(reply);
  });

  test("of a later version may have more members and fields", () => {
    expect(decodeRequest(packWire([{ ...call, later: 1 }, "later"]))).toMatchObject(call);
    const reply = decodeReply(request, packWire([{ ...answer, later: 1 }, members, 5, 8, "later"]));
    expect(reply).toMatchObject({ answer, members, arrivedAt: 5, shards: 8 });
  });

  test("of a later version with an unknown failure say that an upgrade is in progress", () => {
    const later = { kind: "failure", reason: "later", leader: 2 };
    const known = { ...later, reason: "upgrade-in-progress" };
    const append = { kind: "commands", commands: [createCommand("a")] } as const;
    expect(decodeReply(append, packWire([later, null, 5])).answer).toEqual(known);
    const each = packWire([{ kind: "outcomes", answers: [later] }, null, 5]);
    expect(decodeReply(append, each).answer).toEqual({ kind: "outcomes", answers: [known] });
  });

  test.each([
    { kind: "later" },
    { kind: "command", command: { kind: "later", name: "a" } },
    { kind: "commands", commands: [createCommand("a"), { kind: "later", name: "a" }] },
    { kind: "query", query: { kind: "later" }, consistency: "local", minIndex: 0 },
  ])("of a later version with an unknown request are refused: %j", (later) => {
    expect(() => decodeRequest(packWire([{ ...call, request: later }]))).toThrow(CodecError);
  });

  test.each([
    [[]],
    [[null, null, 5]],
    [["answer", null, 5]],
    [[{}, null, 5]],
    [[answer, {}, 5]],
    [[answer, 4, 5]],
    [[answer, null]],
  ])("of fields %j are refused", (fields) => {
    expect(() => decodeReply(request, packWire(fields))).toThrow(CodecError);
  });

  const command = { kind: "command", command: createCommand("a") } as const;
  const query = { kind: "names", prefix: "", after: null, limit: 1 } as const;
  const names = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;
  const failure = { kind: "failure", reason: "busy", leader: null } as const;
  const deleted = { kind: "outcome", outcome: { kind: "deleted" } } as const;
  const refused = { kind: "outcome", outcome: { kind: "refused", refusal: { reason: "log-gone" } } } as const;

  test.each<[Request, Answer]>([
    [command, answer],
    [command, deleted],
    [
      { kind: "commands", commands: [command.command] },
      { kind: "outcomes", answers: [deleted] },
    ],
    [
      { kind: "commands", commands: [command.command] },
      { kind: "outcomes", answers: [] },
    ],
    [names, { kind: "result", result: { kind: "log-not-found" }, index: toIndex(1) }],
    [{ kind: "transfer", to: 2 }, answer],
  ])("with an answer to another request are refused: %j, %j", (asked, other) => {
    expect(() => decodeReply(asked, encodeReply({ answer: other, members: null, arrivedAt: 5 }))).toThrow(
      CodecError,
    );
  });

  test.each<[Request, Answer]>([
    [command, failure],
    [command, refused],
    [
      { kind: "commands", commands: [command.command] },
      { kind: "outcomes", answers: [refused] },
    ],
    [
      { kind: "commands", commands: [command.command] },
      { kind: "outcomes", answers: [failure] },
    ],
  ])("with a failure or a refusal answer any command: %j, %j", (asked, given) => {
    expect(decodeReply(asked, encodeReply({ answer: given, members: null, arrivedAt: 5 })).answer).toEqual(
      given,
    );
  });
});

describe("a page in a reply", () => {
  const limits = { recordsMax: 1, bytesMax: 1, waitMs: 0 };
  const query = { kind: "page", name: "a", from: { at: "earliest" }, until: null, ...limits } as const;
  const asked = { kind: "query", query, consistency: "local", minIndex: toIndex(0) } as const;

  function pageOf(batches: readonly StoredBatch[], from: number, next: number): PageResult {
    const ends = { from: toSeq(from), next: toSeq(next), tail: toSeq(5_000), earliest: toSeq(0) };
    const state = defaultLogState(toSeq(0), 1);
    return { kind: "page", log: toIndex(1), ...ends, complete: false, batches, state, timestamp: 1 };
  }

  const sent = (result: PageResult): Uint8Array =>
    encodeReply({ answer: { kind: "result", result, index: toIndex(7) }, members: null, arrivedAt: 5 });

  /** The page as a reader sees it. */
  function seen({ batches, ...page }: PageResult) {
    const all = batches.flatMap(({ start, count, timestamp, records }) =>
      decodeRecords(records)
        .slice(0, count)
        .map((record, at) => ({ ...record, seq: start + at, timestamp })),
    );
    return { ...page, records: all.filter(({ seq }) => seq >= page.from && seq < page.next) };
  }

  test("has the same records when it arrives, wherever it begins and ends in its batches", () => {
    const record: fc.Arbitrary<RawRecord> = fc.record({
      format: fc.constantFrom("text", "json", "binary"),
      headers: fc.array(fc.tuple(fc.string(), fc.string()), { maxLength: 1 }),
      value: fc.uint8Array(),
    });
    const some = (minLength: number) => fc.array(record, { minLength, maxLength: 40 });
    // In a fork, a batch may hold more records than it counts.
    const parts = fc.array(fc.tuple(some(1), fc.array(record, { maxLength: 2 })), { maxLength: 3 });
    fc.assert(
      fc.property(parts, fc.nat(40), fc.nat(80), (lists, skipped, wanted) => {
        let end = 100;
        const batches = lists.map(([own, later], timestamp) => {
          const start = toSeq(end);
          end += own.length;
          return { start, count: own.length, timestamp, records: encodeRecords([...own, ...later]) };
        });
        const page = pageOf(batches, 100 + skipped, 100 + skipped + wanted);
        const { answer } = decodeReply(asked, sent(page));
        expect(answer.kind === "result" && answer.result.kind === "page" && seen(answer.result)).toEqual(
          seen(page),
        );
      }),
    );
  });

  test.each([0, 500, 999])("is short if it has only record %i of a large batch", (seq) => {
    const records = encodeRecords(
      Array(1_000).fill({ format: "text", headers: [], value: new Uint8Array(100) }),
    );
    const batch = { start: toSeq(0), count: 1_000, timestamp: 1, records };
    expect(sent(pageOf([batch], seq, seq + 1)).length).toBeLessThan(1_000);
  });
});

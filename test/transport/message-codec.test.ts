import { expect, test } from "vitest";
import { CodecError, pack, unpack } from "../../src/log/packed.ts";
import { firstFormat } from "../../src/raft/format.ts";
import type { Message } from "../../src/raft/messages.ts";
import { toIndex } from "../../src/raft/types.ts";
import { decodeMessages, encodeMessages } from "../../src/transport/message-codec.ts";

const accepted: Message = {
  type: "AppendEntriesAccepted",
  ...{ from: 2, to: 1, term: 3, round: 4, matchIndex: toIndex(5) },
  ...{ asleep: false, hasReaders: true, storageBytes: 9_900_000_000, format: firstFormat + 1 },
};

test("a follower's answer says how large its storage is, and which entries it understands", () => {
  expect(decodeMessages(encodeMessages([accepted]))).toEqual([accepted]);
});

const [fields = []] = unpack(encodeMessages([accepted])) as readonly (readonly unknown[])[];

test("fields that a later version adds are ignored", () => {
  expect(decodeMessages(pack([[...fields, "later"]]))).toEqual([accepted]);
});

test("a message that lacks a field, or is of an unknown type, is refused", () => {
  expect(() => decodeMessages(pack([fields.slice(0, -1)]))).toThrow(CodecError);
  expect(() => decodeMessages(pack([fields.with(0, 99)]))).toThrow(CodecError);
});

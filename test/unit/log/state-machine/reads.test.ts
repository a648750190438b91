import { describe, expect, it } from "vitest";
import { createCommand } from "../../../../src/log/state.ts";
import { type BatchRange, batchBytes, type NameRange } from "../../../../src/log/state-machine/ranges.ts";
import { type Command, toSeq } from "../../../../src/log/types.ts";
import { toIndex } from "../../../../src/raft/types.ts";
import { Machine, run } from "../../../support/log/state-machine/machine.ts";
import { appendTo, forkOf } from "../../../support/node/database/fixture.ts";
import { archive, filled, segmentOf } from "./archived.ts";

const log = toIndex(1);
const all = { prefix: "", after: null, limit: 100 };

function after(...commands: readonly Command[]): Machine {
  const machine = new Machine();
  run(machine, commands);
  return machine;
}

const created = (...names: readonly string[]) => names.map((name) => createCommand(name));
const remove = (name: string): Command => ({ kind: "delete", name });

function set(key: string, value: number | null, name = "a"): Command {
  const bytes = value === null ? null : Uint8Array.of(value);
  return { kind: "metadata", name, key, value: bytes, expectedVersion: null };
}

describe("names", () => {
  it("are those of the logs that exist, in code point order", () => {
    const { view } = after(...created("b", "a", "\u{1F600}", "\uFF5E", "ab", "B", "é"), remove("b"));
    expect(view.names(all)).toEqual(["B", "a", "ab", "é", "\uFF5E", "\u{1F600}"]);
  });

  it.each<[Partial<NameRange>, string[]]>([
    [{ prefix: "a/" }, ["a/1", "a/2", "a/3", "a/\u{1F600}"]],
    [{ prefix: "a/", after: "a/1", limit: 2 }, ["a/2", "a/3"]],
    [{ prefix: "a%" }, ["a%"]],
    [{ after: "a/3" }, ["a/\u{1F600}", "b"]],
    [{ prefix: "a/", after: "b" }, []],
    [{ prefix: "b", after: "a" }, ["b"]],
  ])("are listed in the range %j", (range, names) => {
    const { view } = after(...created("a", "a%", "a/1", "a/2", "a/3", "a/\u{1F600}", "b", "A/1"));
    expect(view.names({ ...all, ...range })).toEqual(names);
  });

  it("lead to their newest incarnation, which continues where the last one ended", () => {
    const machine = after(createCommand("a"), appendTo("a", { count: 2 }), remove("a"));
    expect(machine.view.incarnation("a")).toMatchObject({ id: 1, deleted: true, index: 3 });
    machine.run(createCommand("a"));
    expect(machine.view.heads(["b", "a"])).toMatchObject([{ incarnation: { id: 4 }, tail: { seq: 2 } }]);
    expect([machine.view.names(all), machine.view.incarnationOf(log)]).toEqual([["a"], null]);
  });

  it("of forks are those of the newest that exist", () => {
    const forks = ["f", "h", "g", "e"].map((name) => forkOf("a", name));
    const { view } = after(createCommand("a"), ...forks, remove("g"), createCommand("g"));
    expect([9, 2].map((limit) => view.forkNames(log, limit).join())).toEqual(["e,f,h", "e,h"]);
  });
});

it("a metadata entry is its newest value", () => {
  const writes = [set("k", 1), set("l", 2), set("k", 3), set("l", null), set("m", 4), set("n", 5, "b")];
  const { view } = after(...created("a", "b"), ...writes);
  expect(view.metadata(log, "k")).toEqual({
    key: "k",
    value: Uint8Array.of(3),
    version: 5,
    timestamp: 1_000,
  });
  expect([view.metadata(log, "l"), view.metadataChangedAt(log, "l")]).toEqual([null, 1_000]);
  expect(view.listMetadata({ ...all, log }).map(({ key }) => key)).toEqual(["k", "m"]);
  expect(view.presentKeys({ ...all, log, after: "k" })).toEqual(["m"]);
});

describe("batches", () => {
  const { view } = filled();
  const firstFour = { log, from: toSeq(0), until: toSeq(8), recordsMax: 1_000, bytesMax: 1_000_000 };
  const [bytes = 0] = view.batches(firstFour).map(batchBytes);

  it.each<[Partial<BatchRange>, number[]]>([
    [{ from: toSeq(2) }, [2, 4, 6]],
    [{ from: toSeq(3) }, [2, 4, 6]],
    [{ from: toSeq(8) }, []],
    [{ until: toSeq(4) }, [0, 2]],
    [{ until: toSeq(5) }, [0, 2, 4]],
    [{ recordsMax: 2 }, [0]],
    [{ recordsMax: 2, from: toSeq(1) }, [0, 2]],
    [{ bytesMax: 0 }, [0]],
    [{ bytesMax: 2 * bytes - 1 }, [0]],
    [{ bytesMax: 2 * bytes }, [0, 2]],
  ])("are read in the range %j", (range, starts) => {
    expect(view.batches({ ...firstFour, ...range }).map(({ start }) => start)).toEqual(starts);
  });

  it("are found by any of their records", () => {
    expect([0, 1, 2, 19, 20].map((seq) => view.batchAt(log, seq)?.start)).toEqual([0, 0, 2, 18, undefined]);
  });
});

it("segments stay until neither their log nor a fork needs them", () => {
  const machine = filled();
  const ends = (from = 0) => machine.view.segments(log, from, 9).map(({ until }) => until);
  for (const from of [0, 4, 8]) archive(machine, segmentOf(from, from + 4));
  run(machine, [forkOf("a", "f", 8), { kind: "trim", name: "a", before: 9 }]);
  expect([ends(), ends(4), ends(12)]).toEqual([[4, 8, 12], [8, 12], []]);
  machine.run(remove("f"));
  expect(ends()).toEqual([12]);
  machine.run(remove("a"));
  expect(ends()).toEqual([]);
});

import { expect, it } from "vitest";
import { ALIASES_LOG } from "../../../src/core/log/limits.ts";
import { aliasCommand } from "../../../src/core/log/slot.ts";
import { createCommand, plainSettings } from "../../../src/core/log/state.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import type { Storage } from "../../../src/node/storage/contract.ts";
import { appendTo, begun, everything, forkOf, run, type WithStorage } from "./fixture.ts";

/** The logs that exist, and those that changed. */
export function namesContract(withStorage: WithStorage): void {
  const listed = (
    storage: Storage,
    range: { prefix?: string; after?: string; limit?: number; upTo?: number },
  ) =>
    storage.names({
      prefix: range.prefix ?? "",
      after: range.after ?? null,
      limit: range.limit ?? 100,
      upTo: toIndex(range.upTo ?? everything),
    });

  const create = (storage: Storage, made: readonly string[]) =>
    run(
      storage,
      made.map((name) => createCommand(name)),
    );

  it("of the logs that exist, in code point order", () =>
    withStorage((storage) => {
      create(begun(storage), ["b", "a", "\u{1F600}", "\uFF5E", "ab", "B", "é"]);
      run(storage, [{ kind: "delete", name: "b" }]);
      expect(listed(storage, {})).toEqual(["B", "a", "ab", "é", "\uFF5E", "\u{1F600}"]);
      expect(listed(storage, { upTo: 2 })).toEqual(["a", "b"]);
    }));

  it("with a prefix, after a name, and no more than the limit", () =>
    withStorage((storage) => {
      create(begun(storage), ["a", "a%", "a/1", "a/2", "a/3", "a/\u{1F600}", "b", "A/1"]);
      expect(listed(storage, { prefix: "a/" })).toEqual(["a/1", "a/2", "a/3", "a/\u{1F600}"]);
      expect(listed(storage, { prefix: "a/", after: "a/1", limit: 2 })).toEqual(["a/2", "a/3"]);
      expect(listed(storage, { prefix: "a%" })).toEqual(["a%"]);
      expect(listed(storage, { after: "a/3" })).toEqual(["a/\u{1F600}", "b"]);
      expect(listed(storage, { prefix: "a/", after: "b" })).toEqual([]);
      expect(listed(storage, { prefix: "b", after: "a" })).toEqual(["b"]);
    }));

  it("a name is listed again with a new incarnation", () =>
    withStorage((storage) => {
      create(begun(storage), ["a"]);
      run(storage, [{ kind: "delete", name: "a" }]);
      expect(listed(storage, {})).toEqual([]);
      create(storage, ["a"]);
      expect(listed(storage, {})).toEqual(["a"]);
      expect(listed(storage, { upTo: 2 })).toEqual([]);
    }));

  it("with their newest incarnations and ends, in the order in which they are asked for", () =>
    withStorage((storage) => {
      create(begun(storage), ["a", "b", "c"]);
      run(storage, [appendTo("a"), { kind: "delete", name: "b" }, createCommand("b"), appendTo("a")]);
      const asked = ["b", "nowhere", "a"];
      for (const upTo of [1, 2, 4, 5, 6, 7].map(toIndex)) {
        const view = storage.view(upTo);
        const incarnations = asked.flatMap((name) => view.incarnation(name) ?? []);
        const heads = incarnations.map((incarnation) => ({ incarnation, tail: view.tail(incarnation.id) }));
        expect(storage.heads(asked, upTo)).toEqual(heads);
      }
    }));

  it("of the newest forks that exist", () =>
    withStorage((storage) => {
      create(begun(storage), ["a"]);
      run(
        storage,
        ["f", "h", "g", "e"].map((name) => forkOf("a", name)),
      );
      run(storage, [{ kind: "delete", name: "g" }, createCommand("g")]);
      const forks = (limit: number, upTo = Number(everything)) =>
        storage.forkNames(toIndex(1), limit, toIndex(upTo));
      expect([forks(9), forks(3), forks(9, 3)]).toEqual([
        ["e", "f", "h"],
        ["e", "h"],
        ["f", "h"],
      ]);
    }));

  it("claimed names are those of new logs and of aliases", () =>
    withStorage((storage) => {
      create(begun(storage), [ALIASES_LOG, "a", "b"]);
      const otherMetadata = { ...aliasCommand("c", 1), name: "a" };
      run(storage, [appendTo("a"), otherMetadata, aliasCommand("d", 1), createCommand("e")]);
      expect(storage.claimed(toIndex(2), toIndex(6))).toEqual(["b", "d"]);
    }));

  it("touched logs are those created, appended to or deleted", () =>
    withStorage((storage) => {
      create(begun(storage), ["a", "b", "c"]);
      run(storage, [appendTo("a"), appendTo("b"), appendTo("a"), { kind: "delete", name: "c" }]);
      const touched = (after: number, upTo: number) =>
        storage.touched(toIndex(after), toIndex(upTo)).toSorted();
      expect(touched(0, 3)).toEqual([1, 2, 3]);
      expect(touched(3, 5)).toEqual([1, 2]);
      expect(touched(4, 6)).toEqual([1, 2]);
      expect(touched(5, 7)).toEqual([1, 3]);
    }));

  it("a new incarnation also touches the incarnation before it, which may have ended by its time alone", () =>
    withStorage((storage) => {
      const timed = createCommand("a", { settings: { ...plainSettings, expiresAt: 1_500 } });
      run(begun(storage), [timed, createCommand("b"), appendTo("a")], { now: 1_000 });
      run(storage, [createCommand("a"), createCommand("c")], { now: 2_000 });
      const touched = (after: number, upTo: number) =>
        storage.touched(toIndex(after), toIndex(upTo)).toSorted();
      expect([touched(0, 3), touched(3, 5), touched(4, 5)]).toEqual([[1, 2], [1, 4, 5], [5]]);
      run(storage, [{ kind: "delete", name: "a" }, createCommand("a")]);
      expect(touched(6, 7)).toEqual([4, 7]);
    }));
}

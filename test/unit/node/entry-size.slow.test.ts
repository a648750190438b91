import { expect, it, vi } from "vitest";
import { mapKeys } from "../../../src/handlers/map/map-keys.ts";
import {
  defineHandler,
  type HandlerContext,
  type HandlerRecord,
} from "../../../src/handlers/runner/definition.ts";
import { metadataChange } from "../../../src/log/decide-metadata.ts";
import { ENCODED_ENTRY_BYTES_MAX, ENTRY_BYTES_MAX } from "../../../src/log/limits.ts";
import { schema } from "../../../src/log/state-machine/schema.ts";
import { invariant } from "../../../src/raft/types.ts";
import { HandlerApp, nameIn } from "../../support/handlers/leader/handler-app.ts";
import { storedKeys } from "../../support/node/database/stored.ts";
import { filled, low, newNodes } from "../../support/node/splitting.ts";
import { range } from "../../support/range.ts";

it("an entry that no node could store is refused before it is proposed", () => {
  const { deps } = filled().node(1);
  const incarnation = deps?.storage.latest.incarnation(low) ?? null;
  invariant(deps !== null && incarnation !== null, "the leader has the log");
  const { storage, raft, propose } = deps;
  const view = storage.latest;
  const subject = { incarnation, tail: view.tail(incarnation.id), view, now: 0 };
  const derived = range(0, 500).map((at) => schema.existingNames().at(`${at}`.padEnd(255, "x")).delete());
  const entry = { ...metadataChange(subject, "key", new Uint8Array(ENTRY_BYTES_MAX)), derived };
  const before = raft.state.lastIndex;
  expect(propose({ by: "task", name: low, entry })).toBe("entry-too-large");
  expect(raft.state.lastIndex).toBe(before);
});

it("the largest outbox is stored with its whole index, in entries that fit into rows", async () => {
  const headers = Object.fromEntries(range(10, 74).map((name) => [name, name < 38 ? "x".repeat(32) : ""]));
  const targets = range(0, 399).map((at) => nameIn("main~8", `${at}-`).padEnd(255, "~"));
  const run = ({ json }: HandlerRecord, { emit }: HandlerContext): void => {
    const logs = targets.slice(...(json as [number, number]));
    const isLast = logs.at(-1) === targets.at(-1);
    for (const log of logs)
      if (isLast) for (const _ of range(0, 10)) emit(log, { bytes: new Uint8Array(24), headers });
      else emit(log, { bytes: new Uint8Array(350) });
  };
  const app = new HandlerApp();
  await app.deployAll([defineHandler("x".repeat(64), { logs: "in/*" }, { form: "record", run })]);
  app.split();
  app.append(nameIn("main", "in/warm-up"), [0, 0]);
  await app.untilIdle();
  for (const node of newNodes) app.down.add(node);
  const follower = app.cluster.machine("main/2");
  const write = vi.spyOn(follower.storage, "write");
  app.append(nameIn("main", "in/").padEnd(255, "~"), [0, 100], [100, 200], [200, 299], [299, 399]);
  await app.pass(500);
  const sizes = write.mock.calls.flatMap(([{ append }]) => append.map(({ data }) => data.length));
  expect(sizes.reduce((sum, size) => sum + size)).toBeGreaterThan(ENCODED_ENTRY_BYTES_MAX);
  expect(Math.max(...sizes)).toBeLessThanOrEqual(ENCODED_ENTRY_BYTES_MAX);
  expect(storedKeys(follower.database, mapKeys.waitingOutputs().all.from)).toHaveLength(targets.length);
  expect(storedKeys(follower.database).filter((key) => key.endsWith("overflow"))).toEqual([]);
});

import { createCommand } from "../../../src/core/log/state.ts";
import type { Command } from "../../../src/core/log/types.ts";
import { toIndex } from "../../../src/core/raft/types.ts";
import type { Ground } from "../clients/client.ts";
import { logName } from "../clients/log-names.ts";
import type { Machine } from "../world/machine.ts";
import { Replay } from "./replay.ts";

/** No client uses these numbers. */
const [watched, recreated, filler] = [logName("forked", 100), logName("forked", 101), logName("forked", 102)];

/** Longer than any run. */
const endlessMs = 1e9;

interface Steps {
  /** Commits a command without the straggler. */
  commit(command: Command): void;
  /** Runs the world, with the cluster awake. */
  until(isDone: () => boolean): void;
}

/**
 * A member gets a snapshot in two parts, which random faults rarely bring about. Between the parts a log is
 * deleted and created again: the final check of the rows shows whether its first incarnation is gone. A
 * reader that waits at the member must hear what the snapshot brings.
 */
export function straggle({ world, network }: Ground, straggler: Machine, { commit, until }: Steps): void {
  const { commits } = world.oracle;
  const write = (name: string, count: number): void => {
    for (let i = 0; i < count; i++)
      commit({ kind: "metadata", name, key: String(i), value: Uint8Array.of(i), expectedVersion: null });
  };
  const compact = (): void => write(filler, 2 * world.plan.options.trailingEntries + 2);
  const catchUp = (index: number): void => {
    network.joinAll();
    until(() => (straggler.status?.commitIndex ?? 0) >= index);
  };

  for (const name of [watched, filler]) commit(createCommand(name));
  catchUp(commits.last);
  let isAnswered = false;
  const limits = { until: null, recordsMax: 1, bytesMax: 1, waitMs: endlessMs };
  const query = { kind: "page", name: watched, from: { at: "tail" }, ...limits } as const;
  straggler.request(
    { kind: "query", query, consistency: "local", minIndex: toIndex(0) },
    endlessMs,
    false,
    () => {
      isAnswered = true;
    },
  );

  network.cutOff(straggler.id);
  commit(createCommand(recreated));
  write(recreated, 1);
  const firstPart = commits.last;
  for (const name of [watched, recreated]) commit({ kind: "close", name, producer: null });
  compact();
  catchUp(firstPart);

  network.cutOff(straggler.id);
  commit({ kind: "delete", name: recreated });
  commit(createCommand(recreated));
  compact();
  catchUp(commits.last);
  until(() => isAnswered);
}

/**
 * A member is away while a log and a key are removed, and until their tombstones are gone. The final checks
 * show whether either has come back.
 */
export function missTombstones(
  { world, network }: Ground,
  straggler: Machine,
  { commit, until }: Steps,
): void {
  const { commits, committed } = world.oracle;
  const [deleted, kept] = [logName("forked", 103), logName("forked", 104)];
  const set = (key: string, value: Uint8Array | null): void =>
    commit({ kind: "metadata", name: kept, key, value, expectedVersion: null });
  const compact = (): void => {
    for (let i = 0; i < 2 * world.plan.options.trailingEntries + 2; i++) set("filler", Uint8Array.of(i));
  };
  const catchUp = (index: number): void => until(() => (straggler.status?.commitIndex ?? 0) >= index);

  for (const name of [deleted, kept]) commit(createCommand(name));
  set("removed", Uint8Array.of(1));
  catchUp(commits.last);

  network.cutOff(straggler.id);
  set("removed", null);
  commit({ kind: "delete", name: deleted });
  compact();
  const replay = new Replay(committed);
  until(() => {
    replay.advance(commits.last);
    return replay.dropped.has(replay.incarnation(deleted)?.endedAt ?? 0);
  });
  compact();
  network.joinAll();
  catchUp(commits.last);
}

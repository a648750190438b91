import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { STALLED_AFTER_TIMEOUTS } from "../../../src/raft/snapshot-sender.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Ground } from "../clients/client.ts";
import { logName } from "../clients/log-names.ts";
import type { Machine } from "../world/machine.ts";
import { require } from "./finding.ts";
import { Replay } from "./replay.ts";

/** No client uses these numbers. */
const [watched, recreated, filler] = [logName("forked", 100), logName("forked", 101), logName("forked", 102)];

/** Longer than any run. */
const endlessMs = 1e9;

interface Steps {
  /** Commits a command without the straggler. */
  commit(command: Command): void;
  /** How far all the others have compacted their logs. */
  compactedIndex(): number;
  /** Runs the world, with the cluster awake. */
  until(isDone: () => boolean): void;
}

/** Far more than the logs of these runs keep. */
const fillersMax = 100;

/** Writes to a log until the others have compacted the entry at `index`. */
function compactPast(index: number, name: string, { commit, compactedIndex }: Steps): void {
  for (let i = 0; compactedIndex() < index; i++) {
    require(i < fillersMax, "a bounded log", () => `entry ${index} is never compacted`);
    commit({ kind: "metadata", name, key: "filler", value: Uint8Array.of(i), expectedVersion: null });
  }
}

/**
 * A member's snapshot is interrupted, and a later one replaces it, which random faults rarely bring about. In
 * between, a log is deleted and created again: the final check of the keys shows whether its first
 * incarnation is gone. A reader that waits at the member must get an answer by then.
 */
export function straggle({ world, network }: Ground, straggler: Machine, steps: Steps): void {
  const { commit, until } = steps;
  const { commits } = world.oracle;
  const compact = (): void => compactPast(commits.last, filler, steps);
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
  commit({ kind: "metadata", name: recreated, key: "0", value: Uint8Array.of(0), expectedVersion: null });
  const firstPart = commits.last;
  for (const name of [watched, recreated]) commit({ kind: "close", name, producer: null });
  compact();
  network.joinAll();
  const { written } = straggler.disk;
  until(() => Boolean(written.incomingSnapshot?.next) || written.log.lastIndex >= firstPart);

  network.cutOff(straggler.id);
  const unpinnedAt = world.scheduler.now + STALLED_AFTER_TIMEOUTS * world.plan.options.electionTimeoutMs;
  until(() => world.scheduler.now > unpinnedAt);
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
export function missTombstones({ world, network }: Ground, straggler: Machine, steps: Steps): void {
  const { commit, until } = steps;
  const { commits, committed } = world.oracle;
  const [deleted, kept] = [logName("forked", 103), logName("forked", 104)];
  const set = (key: string, value: Uint8Array | null): void =>
    commit({ kind: "metadata", name: kept, key, value, expectedVersion: null });
  const catchUp = (index: number): void => until(() => (straggler.status?.commitIndex ?? 0) >= index);

  for (const name of [deleted, kept]) commit(createCommand(name));
  set("removed", Uint8Array.of(1));
  catchUp(commits.last);

  network.cutOff(straggler.id);
  set("removed", null);
  commit({ kind: "delete", name: deleted });
  const replay = new Replay(committed);
  until(() => {
    replay.advance(commits.last);
    return replay.dropped.has(replay.incarnation(deleted)?.endedAt ?? 0);
  });
  compactPast(commits.last, kept, steps);
  network.joinAll();
  catchUp(commits.last);
}

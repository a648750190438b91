import type { TailOptions } from "../../../../src/client/live-reader.ts";
import type { Page } from "../../../../src/client/reading.ts";
import { require } from "../../checks/finding.ts";
import type { Version } from "../../cluster/ledger.ts";
import type { Habit, Turn } from "./application.ts";
import { asProblem, holds } from "./checker.ts";

/** Whether a page has all records of a version from `from` up to its end, unless it says that it was cut. */
export function isPageOf({ records, next, tail, complete }: Page, version: Version, from: number): boolean {
  const isDense = records.every((record, at) => record.seq === from + at && holds(version, record));
  return (
    isDense &&
    next === from + records.length &&
    tail === version.records.length &&
    complete === (next === tail)
  );
}

/** Runs a loop of the client until it ends, fails with a problem, or `until` resolves. */
async function loop({ world }: Turn, until: Promise<void>, run: (signal: AbortSignal) => Promise<void>) {
  const stop = new AbortController();
  world.spawn(until.then(() => stop.abort()));
  await run(stop.signal).catch((error: unknown) => error === stop.signal.reason || asProblem(error));
}

/** How long a live reader may take to catch up once the faults are over: two long polls. */
const catchUpMs = 90_000;

/** Everything that a client can read. */
export const readers = {
  pages({ log, checker, world, earliest, tail }) {
    const from = world.random.between(earliest, tail);
    const read = () => log.page({ from, limit: world.random.pick([2, 100]) });
    return checker.read(log.name, read, (page, version) => isPageOf(page, version, from));
  },

  async descriptions({ log, checker }) {
    const seen = await checker.read(
      log.name,
      () => log.describe(),
      ({ tail, earliest, closed }, { records, state }) =>
        tail === records.length && earliest === state.earliest && closed === state.closed,
    );
    // Any node may answer a local read, but it must show what this client has seen.
    const local = await log.describe({ consistency: "local" }).catch(asProblem);
    if (seen !== null && "tail" in local)
      require(local.tail >= seen.tail, "no stale read", () => `${log.name} went back to ${local.tail}`);
  },

  async liveReaders(turn, options?: TailOptions) {
    const { log, checker, world, oracle, earliest, tail } = turn;
    const { random, scheduler } = world;
    const via = options ?? random.pick([{}, {}, { via: "events" }, { via: "poll" }] as const);
    let next = random.between(earliest, tail);
    let hasEnded = false;
    const lifetime = async (): Promise<void> => {
      await world.sleep(random.float() * 20_000);
      const due = world.healed ? (oracle.find(log.name)?.records.length ?? 0) : 0;
      const deadline = scheduler.now + catchUpMs;
      while (!hasEnded && next < due) {
        require(scheduler.now < deadline, "live readers catch up", () => `${log.name} waits at ${next}`);
        await world.sleep(1_000);
      }
    };
    await loop(turn, lifetime(), async (signal) => {
      for await (const record of log.tail({ from: next, signal, ...via }))
        checker.delivered(log.name, record, next++);
    });
    hasEnded = true;
  },

  /** A record may come again when another worker takes over, but none is left out. */
  consumers(turn) {
    const { log, checker, world, oracle, consumed } = turn;
    return loop(turn, world.sleep(world.random.float() * 10_000), async (signal) => {
      for await (const record of log.consume("billing", { lease: "5s", signal })) {
        const { seq } = record;
        const isFirst = oracle.history(log.name).some(({ state }) => state.earliest === seq);
        require(isFirst || consumed.has(`${log.name} ${seq - 1}`), "no consumer skips", () =>
          `${log.name} ${seq}`);
        checker.delivered(log.name, record, seq);
        if (world.random.chance(0.05)) return;
        consumed.add(`${log.name} ${seq}`);
      }
    });
  },
} satisfies Record<string, Habit>;

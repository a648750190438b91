/**
 * The applications that write through the real client library. `checker.ts` verifies the result of each call.
 */

import { isUtf8 } from "node:buffer";
import { isDeepStrictEqual } from "node:util";
import type { Appended, AppendOptions } from "../../../../src/client/appending.ts";
import type { RecordPosition } from "../../../../src/client/backlog.ts";
import { toBase64 } from "../../../../src/client/codec.ts";
import { logPath } from "../../../../src/client/connection.ts";
import { require } from "../../checks/finding.ts";
import type { Version } from "../../cluster/ledger.ts";
import type { Habit, Turn } from "./application.ts";
import { asProblem, bytesOf, CURSOR, consumerOf, type Intent, recordEffect, snapshotOf } from "./checker.ts";

/** So few tokens that a wrong one soon becomes the right one. */
const tokens = ["red", "green"];

const newRecords = ({ world, unique }: Turn): number[] =>
  Array.from({ length: world.random.pick([1, 1, 1, 3]) }, unique);

const isBinaryLine = (bytes: Uint8Array): boolean => !isUtf8(bytes) && !bytes.includes(0x0a);

/** A position that the log has passed, is at, or will probably reach. */
const nearTail = ({ world, tail }: Turn): number => Math.max(0, tail + world.random.between(-1, 3));

export function appending(
  log: string,
  records: readonly number[],
  options: AppendOptions = {},
): Intent<Appended> {
  const { expectedSeq, fencingToken } = options;
  return {
    log,
    effects: records.map(recordEffect),
    hasId: options.id !== undefined,
    condition: (before) =>
      !before?.state.closed &&
      (expectedSeq === undefined || expectedSeq === (before?.records.length ?? 0)) &&
      (fencingToken === undefined || fencingToken === before?.state.fencingToken),
    matches: ({ start, end }, version) => isDeepStrictEqual(version.records.slice(start, end), records),
  };
}

function append(turn: Turn, options: AppendOptions = {}, records = newRecords(turn)) {
  const { log, checker } = turn;
  const batch = records.map((record) => ({ bytes: bytesOf(record) }));
  return checker.write(appending(log.name, records, options), () => log.append(batch, options));
}

/** Sends each record as a batch of a new producer, without waiting. Returns how many were acknowledged. */
async function produce({ log, checker }: Turn, name: string, records: readonly number[]): Promise<number> {
  const producer = log.producer({ name, batchRecords: 1 });
  const writes = records.map((record) => {
    const matches = ({ seq }: RecordPosition, version: Version) => version.records[seq] === record;
    const intent = { ...appending(log.name, [record]), matches };
    return checker.write(intent, () => producer.append({ bytes: bytesOf(record) }));
  });
  const positions = await Promise.all(writes);
  await producer.close().catch(asProblem);
  return positions.filter((position) => position !== null).length;
}

/** Runs a write with one effect. */
function change<T>(
  { checker, log }: Turn,
  effect: string,
  call: () => Promise<T>,
  matches: Intent<T>["matches"],
  condition: Intent<T>["condition"] = () => true,
) {
  return checker.write({ log: log.name, effects: [effect], matches, condition }, call);
}

/** Everything that a client can write. */
export const writers = {
  appends: (turn) => append(turn),

  conditions: (turn) => append(turn, turn.world.random.chance(0.7) ? { expectedSeq: nearTail(turn) } : {}),

  async ids(turn) {
    const records = newRecords(turn);
    const { random } = turn.world;
    // Now and then, the application makes the mistake of using the id for other records.
    do await append(turn, { id: `id-${records[0]}` }, random.chance(0.2) ? newRecords(turn) : records);
    while (random.chance(0.4));
  },

  /** Two producers of one name start in the same millisecond, in the log that is never deleted. */
  async rivals(turn) {
    const { client, names, world, unique } = turn;
    const inFirstLog = { ...turn, log: client.log(names[0] ?? "") };
    const name = `rival-${unique()}`;
    const records = newRecords(turn);
    const inputs = [records, world.random.chance(0.5) ? records : newRecords(turn)];
    const acknowledged = await Promise.all(inputs.map((input) => produce(inFirstLog, name, input)));
    require(acknowledged.includes(0), "only one producer owns an epoch", () => `${name} got ${acknowledged}`);
  },

  withoutProducer(turn) {
    const { log, checker, connection, world } = turn;
    const records = newRecords(turn);
    const expectedSeq = world.random.chance(0.3) ? nearTail(turn) : undefined;
    const json = { records: records.map((record) => ({ base64: toBase64(bytesOf(record)) })) };
    return checker.write(appending(log.name, records, { expectedSeq }), () =>
      connection.ask<Appended>("POST", logPath(log.name, "records"), {
        json,
        query: { expected_seq: expectedSeq },
      }),
    );
  },

  uploads({ log, checker, connection, unique }) {
    let record = unique();
    while (!isBinaryLine(bytesOf(record))) record = unique();
    const matches = (_: unknown, { records }: Version) => records.includes(record);
    return checker.write({ ...appending(log.name, [record]), matches }, () =>
      connection.json({ method: "POST", path: logPath(log.name, "ingest"), body: bytesOf(record) }),
    );
  },

  async sessions(turn) {
    const { log, checker, world, unique } = turn;
    const { random } = world;
    const fencingToken = random.chance(0.2) ? random.pick(tokens) : undefined;
    const expectedSeq = random.chance(0.2) ? nearTail(turn) : undefined;
    const name = random.chance(0.3) ? "importer" : undefined;
    const producer = log.producer({ name, fencingToken, expectedSeq, batchRecords: random.between(1, 3) });
    const since = turn.oracle.history(log.name).length;
    const writes: Promise<RecordPosition | null>[] = [];
    for (const record of Array.from({ length: random.between(2, 10) }, unique)) {
      const matches = ({ seq }: RecordPosition, version: Version) => version.records[seq] === record;
      const terms = { fencingToken, expectedSeq: writes.length === 0 ? expectedSeq : undefined };
      const intent = { ...appending(log.name, [record], terms), matches, since };
      const write = checker.write(intent, () => producer.append({ bytes: bytesOf(record) }));
      writes.push(write);
      world.spawn(write);
      await world.sleep(random.pick([0, 20, 300]));
    }
    await producer.close().catch(asProblem);
    const positions = (await Promise.all(writes)).flatMap((position) => position?.seq ?? []);
    const sorted = positions.toSorted((a, b) => a - b);
    require(isDeepStrictEqual(positions, sorted), "a producer keeps its order", () => `${positions}`);
  },

  fences(turn) {
    const { random } = turn.world;
    const token = random.pick(tokens);
    if (random.chance(0.6)) return append(turn, { fencingToken: token });
    const options = random.chance(0.3) ? { expected: random.pick(tokens) } : {};
    return change(
      turn,
      `fence ${token}`,
      () => turn.log.fence(token, options),
      (_, { state }) => state.fencingToken === token,
      (before) => options.expected === undefined || options.expected === before?.state.fencingToken,
    );
  },

  trims(turn) {
    const { random } = turn.world;
    const before = random.chance(0.3) ? nearTail(turn) : random.below(turn.tail + 1);
    return change(
      turn,
      `trim ${before}`,
      () => turn.log.trim(before),
      (_, { state }) => state.earliest >= before,
    );
  },

  lifecycle(turn) {
    const { log, names, world } = turn;
    const deed =
      log.name === names[0] ? "create" : world.random.pick(["create", "create", "close", "delete"]);
    if (deed === "close")
      return change(
        turn,
        deed,
        () => log.close(),
        (_, { state }) => state.closed,
      );
    if (deed === "delete")
      return change(
        turn,
        deed,
        () => log.delete(),
        (_, { deleted }) => deleted,
      );
    return change(
      turn,
      deed,
      () => log.create(),
      (_, { deleted }) => !deleted,
    );
  },

  forks(turn) {
    const { client, names, unique } = turn;
    // A log with a fork keeps its name when it is deleted, so only the log that stays gets forks.
    const source = client.log(names[0] ?? "");
    const log = client.log(`log-fork-${unique()}`);
    const until = nearTail(turn);
    return change(
      { ...turn, log },
      "fork",
      () => source.fork(log.name, { until }),
      (_, { state }) => state.start === until,
    );
  },

  snapshots(turn) {
    const { log, checker, world, unique } = turn;
    if (world.random.chance(0.1))
      return change(
        turn,
        "unsnapshot",
        () => log.deleteSnapshot(),
        (_, version) => !snapshotOf(version),
      );
    if (world.random.chance(0.3))
      return checker.read(
        log.name,
        () => log.snapshot(),
        (read, version) => read?.data === snapshotOf(version),
      );
    const data = `snapshot ${unique()}.`;
    const before = nearTail(turn);
    const trim = world.random.chance(0.2);
    const effects = trim ? [data, `trim ${before}`] : [data];
    const matches = ({ stored }: { stored: boolean }, version: Version): boolean =>
      stored ? snapshotOf(version) === data : snapshotOf(version) !== undefined;
    return checker.write({ log: log.name, effects, matches }, () =>
      log.saveSnapshot(before, { data }, { trim }),
    );
  },

  cursors(turn) {
    const { log, oracle, world } = turn;
    const position = nearTail(turn);
    const present = consumerOf(oracle.find(log.name), CURSOR)?.version ?? 0;
    const expected = world.random.chance(0.5) ? present : undefined;
    const write = () => log.consumer(CURSOR).write({ position }, expected);
    return change(
      turn,
      `move ${position}`,
      write,
      (moved, version) => {
        const stored = consumerOf(version, CURSOR);
        return stored?.position === position && stored.version === moved.version;
      },
      (before) => expected === undefined || expected === (consumerOf(before, CURSOR)?.version ?? 0),
    );
  },
} satisfies Record<string, Habit>;

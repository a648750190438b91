import { type Append, type FinalLogs, isStored, LEFT_SESSION, MISDATED } from "../history.ts";
import { brief } from "./brief.ts";

/** The positions of the records of one log. */
type Positions = ReadonlyMap<string, readonly number[]>;

/**
 * Checks the logs by what their writers know. A batch is there in one piece or not at all. An acknowledged
 * batch is where its answer says. A batch that was refused, or had to be, is nowhere. An unknown one is there
 * at most once. No other records are there. Acknowledged batches, and those of a producer, are in the order
 * in which they were sent.
 */
export function judgeAppends(appends: readonly Append[], logs: FinalLogs): readonly string[] {
  const positions = new Map([...logs].map(([log, texts]) => [log, positionsOf(texts)]));
  const ofBatches = appends.flatMap((append) => judgeBatch(append, positions.get(append.log) ?? new Map()));
  const ofAnswers = appends.flatMap(judgeAnswers);
  return [...ofBatches, ...ofAnswers, ...phantoms(appends, logs), ...disorder(appends, positions)];
}

function positionsOf(texts: readonly string[]): Positions {
  const positions = new Map<string, number[]>();
  for (const [seq, text] of texts.entries()) {
    const there = positions.get(text);
    if (there === undefined) positions.set(text, [seq]);
    else there.push(seq);
  }
  return positions;
}

function judgeBatch(append: Append, positions: Positions): readonly string[] {
  const { writer, log, records } = append;
  const found = records.map((record) => positions.get(record) ?? []);
  const called = `${log}: the batch ${brief(records[0])} of ${writer}`;
  const doubled = found.findIndex((seqs) => seqs.length > 1);
  if (doubled !== -1)
    return [`${log}: ${brief(records[doubled])} of ${writer} is there at ${found[doubled]?.join(" and ")}`];
  const seqs = found.flat();
  if (seqs.length !== 0 && seqs.length !== records.length)
    return [`${called} is there in part: ${seqs.length} of ${records.length} records`];
  const start = seqs[0] ?? null;
  if (start !== null && seqs.some((seq, at) => seq !== start + at))
    return [`${called} does not lie in one piece: ${seqs.join(", ")}`];
  return judgeOutcome(append, start).map((what) => `${called} ${what}`);
}

/** `start`: its position, or null if it is not there. */
function judgeOutcome({ attempts, isDoomed }: Append, start: number | null): readonly string[] {
  if (isDoomed && start !== null) return [`had a condition that can't hold, and is at ${start}`];
  const acknowledgedAt = acknowledgedStarts(attempts);
  if (start === null && attempts.some(isStored)) return ["was acknowledged, and is not there"];
  const wrong = acknowledgedAt.find((one) => one !== start);
  if (wrong !== undefined) return [`was acknowledged at ${wrong}, and is at ${start}`];
  const isRefused = attempts.every(({ kind }) => kind === "refused");
  return isRefused && start !== null ? [`was refused or never sent, and is at ${start}`] : [];
}

/** Refusals that any append may get while nodes fail, clocks jump or shards split. */
const always = ["no-leader", "too-many-requests", "storage-full", LEFT_SESSION, MISDATED];
/** Refusals of a producer's later batches, after one was refused. */
const ofProducers = ["producer-sequence-gap"];
const ofDoomed = ["sequence-mismatch", "producer-sequence-gap"];

/** No other refusal is right for these writers. `internal` is never right. */
function judgeAnswers({ writer, log, records, isNumbered, isDoomed, attempts }: Append): readonly string[] {
  const allowed = [...always, ...(isNumbered ? ofProducers : []), ...(isDoomed ? ofDoomed : [])];
  return attempts.flatMap((attempt) => {
    if (isStored(attempt)) return [];
    const isRight = attempt.kind === "refused" ? allowed.includes(attempt.why) : attempt.why !== "internal";
    return isRight
      ? []
      : [`${log}: the batch ${brief(records[0])} of ${writer} was answered: ${attempt.why}`];
  });
}

function acknowledgedStarts(attempts: Append["attempts"]): readonly number[] {
  return attempts.flatMap((attempt) => (attempt.kind === "acknowledged" ? [attempt.start] : []));
}

function phantoms(appends: readonly Append[], logs: FinalLogs): readonly string[] {
  const known = new Set(appends.flatMap(({ log, records }) => records.map((record) => `${log} ${record}`)));
  return [...logs].flatMap(([log, texts]) =>
    texts.flatMap((text, seq) =>
      known.has(`${log} ${text}`) ? [] : [`${log}: no writer has appended what is at ${seq}: ${brief(text)}`],
    ),
  );
}

/**
 * A writer sends the next batch on the same connection, or after the last one was answered. A producer's
 * batches are dense within an epoch, and an epoch ends earlier ones. So even a batch without an answer is in
 * its place, or nowhere.
 */
function disorder(appends: readonly Append[], positions: ReadonlyMap<string, Positions>): readonly string[] {
  const last = new Map<string, number>();
  return appends.flatMap(({ writer, log, records, isNumbered, attempts }) => {
    const [acknowledgedAt] = acknowledgedStarts(attempts);
    const start = isNumbered ? positions.get(log)?.get(records[0] ?? "")?.[0] : acknowledgedAt;
    if (start === undefined) return [];
    const before = last.get(`${writer} ${log}`) ?? -1;
    last.set(`${writer} ${log}`, start);
    return start > before ? [] : [`${log}: ${writer} sent ${brief(records[0])} later, and it is earlier`];
  });
}

import {
  type AppendOperation,
  checkHistory,
  type Observation,
} from "../../../simulation/checks/linearizability.ts";
import type { Append, FinalLogs, Read } from "../history.ts";

/**
 * Checks whether each log is linearizable: all its appends and reads of its end took effect one after the
 * other, in the order of the log, each between its request and its answer.
 */
export function judgeOrder(
  appends: readonly Append[],
  reads: readonly Read[],
  logs: FinalLogs,
): readonly string[] {
  return [...logs].flatMap(([log, texts]) => {
    const numberOf = numbering();
    const records = texts.map(numberOf);
    const history = {
      appends: appends.filter((append) => append.log === log).map((append) => operationOf(append, numberOf)),
      observations: reads.filter((read) => read.log === log).map(observationOf),
    };
    const broken = checkHistory(history, records);
    return broken === null ? [] : [`${log} is not linearizable: ${broken}`];
  });
}

/** Gives each text a number of its own. */
function numbering(): (text: string) => number {
  const numbers = new Map<string, number>();
  return (text) => {
    const number = numbers.get(text) ?? numbers.size;
    numbers.set(text, number);
    return number;
  };
}

function operationOf(append: Append, numberOf: (text: string) => number): AppendOperation {
  const { records, attempts, sentMs, acknowledgedMs } = append;
  const acknowledged = attempts.find((attempt) => attempt.kind === "acknowledged");
  const isRefused = attempts.every(({ kind }) => kind === "refused");
  return {
    records: records.map(numberOf),
    invoked: sentMs ?? 0,
    returned: acknowledgedMs ?? Number.POSITIVE_INFINITY,
    outcome: acknowledged !== undefined ? "acknowledged" : isRefused ? "failed" : "unknown",
    start: acknowledged?.start ?? null,
    expected: null,
  };
}

const observationOf = ({ tail, beganMs, endedMs }: Read): Observation => ({
  invoked: beganMs,
  returned: endedMs,
  from: tail,
  records: [],
  tailMin: tail,
  tailMax: tail,
});

import { isFragile, type Output } from "../worker/chain.ts";

type Input = Pick<Output, "log" | "seq">;

/** What one handler has left behind, once it has no work. */
export interface HandlerResults {
  /** The number of records in each of its logs. */
  readonly inputs: ReadonlyMap<string, number>;
  /** The records of each log that it emits to. */
  readonly outputs: ReadonlyMap<string, readonly Output[]>;
  readonly openLetters: readonly Input[];
  /** The logs that an operator may have replayed. A record that has its outputs can then fail again. */
  readonly replayed: ReadonlySet<string>;
}

const nameOf = ({ log, seq }: Input): string => `record ${seq} of ${log}`;

/** Each input must have exactly one set of outputs or one open letter, in order. Returns the findings. */
export function judgeOutputs({ inputs, outputs, openLetters, replayed }: HandlerResults): readonly string[] {
  const all = [...outputs.values()].flat();
  const sets = Map.groupBy(all, nameOf);
  const letters = Map.groupBy(openLetters, nameOf);
  const findings: string[] = [];
  for (const [log, count] of inputs)
    for (let seq = 0; seq < count; seq += 1) {
      const name = nameOf({ log, seq });
      const [set, open] = [sets.get(name), letters.get(name)?.length ?? 0];
      if (open > (isFragile(seq) ? 1 : 0)) findings.push(`${name} has a letter too many`);
      if (!set && open === 0) findings.push(`${name} has neither outputs nor a letter`);
      if (set && open > 0 && !replayed.has(log)) findings.push(`${name} has both outputs and a letter`);
      if (set && !isOneSet(set)) findings.push(`${name} has not one set of outputs: ${JSON.stringify(set)}`);
    }
  for (const one of [...all, ...openLetters])
    if (one.seq >= (inputs.get(one.log) ?? 0))
      findings.push(`${nameOf(one)} was handled, but does not exist`);
  for (const [target, records] of outputs)
    for (const ofLog of Map.groupBy(records, ({ log }) => log).values()) {
      const late = firstOutOfOrder(ofLog);
      if (late !== null) findings.push(`${nameOf(late)} has an output out of order in ${target}`);
    }
  return findings;
}

const isOneSet = (set: readonly Output[]): boolean =>
  set
    .toSorted((a, b) => a.nth - b.nth)
    .every(({ call, nth, count }, at) => call === set[0]?.call && nth === at && count === set.length);

/** Only the outputs of a retried letter may come late, and none may come early. */
function firstOutOfOrder(outputs: readonly Output[]): Output | null {
  const lastNth = new Map<number, number>();
  let newest = 0;
  for (const output of outputs) {
    const { seq, nth, attempts } = output;
    const mayBeLate = isFragile(seq) && attempts > 1;
    if ((seq < newest && !mayBeLate) || nth < (lastNth.get(seq) ?? 0)) return output;
    lastNth.set(seq, nth);
    newest = Math.max(newest, seq);
  }
  return null;
}

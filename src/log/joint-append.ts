import { plainAppend } from "./commands.ts";
import { BATCH_RECORDS_MAX } from "./limits.ts";
import type { Outcome } from "./outcome.ts";
import { joinBatches } from "./records.ts";
import { type AppendCommand, toSeq } from "./types.ts";

/** A reader gets whole batches, so a joint one stays small. Bytes. */
const jointBytesMax = 65_536;

/** The options that keep an append apart. A new option is one of them unless it is left out here. */
const conditions = (Object.keys(plainAppend) as (keyof typeof plainAppend)[]).filter(
  (key) => key !== "contentType",
);

/** Whether an append can share an entry with others: it has no producer and no condition but its media type. */
export const canJoin = (command: AppendCommand): boolean =>
  conditions.every((key) => command[key] === plainAppend[key]);

/** Anything that carries an append command. */
interface OfAppend {
  readonly command: AppendCommand;
}

/** Appends that share an entry, in their order. */
export type Joint<T extends OfAppend> = readonly [T, ...T[]];

/** Divides appends that can join, so that each part fits into one entry. Within a log they keep their order. */
export function jointsOf<T extends OfAppend>(appends: readonly T[]): readonly Joint<T>[] {
  const joints: [T, ...T[]][] = [];
  const newest = new Map<string, { readonly joint: T[]; count: number; bytes: number }>();
  for (const append of appends) {
    const { name, contentType, count, records } = append.command;
    const open = newest.get(name);
    const isOfType = open?.joint[0]?.command.contentType === contentType;
    const [countSum, bytesSum] = [(open?.count ?? 0) + count, (open?.bytes ?? 0) + records.length];
    if (open && isOfType && countSum <= BATCH_RECORDS_MAX && bytesSum <= jointBytesMax) {
      open.joint.push(append);
      open.count = countSum;
      open.bytes = bytesSum;
    } else {
      const joint: [T] = [append];
      joints.push(joint);
      newest.set(name, { joint, count, bytes: records.length });
    }
  }
  return joints;
}

/** One append with all of their records. */
export function joined(joint: Joint<OfAppend>): AppendCommand {
  const [{ command }] = joint;
  if (joint.length === 1) return command;
  return { ...command, ...joinBatches(joint.map((append) => append.command.records)) };
}

/** The outcome for the append whose `count` records begin at `offset` of the joint one. */
export function partOf(outcome: Outcome, offset: number, count: number): Outcome {
  if (outcome.kind !== "appended") return outcome;
  const start = toSeq(outcome.start + offset);
  const end = toSeq(start + count);
  return { ...outcome, start, end, tail: end };
}

import { plainSettings } from "./state.ts";
import type { AppendCommand, Batch, CreateCommand } from "./types.ts";

type CreateParts = Partial<Omit<CreateCommand, "kind" | "name">>;
type AppendParts = Partial<Omit<AppendCommand, "kind" | "name" | keyof Batch>>;

/** Creates a log unless it exists, with defaults for all that `parts` leaves out. */
export function createCommand(name: string, parts: CreateParts = {}): CreateCommand {
  const nothing = {
    settings: plainSettings,
    closed: false,
    batch: null,
    fork: null,
    existing: "keep",
    sets: ["retention"],
  } as const;
  return { kind: "create", name, ...nothing, ...parts };
}

/** The options of an append that asks for nothing but to store its records. */
export const plainAppend: Required<AppendParts> = {
  expectedSeq: null,
  producer: null,
  fencingToken: null,
  contentType: null,
  writerSeq: null,
  closes: false,
};

/** Appends a batch, under the conditions in `parts` only. */
export function appendCommand(
  name: string,
  { count, records }: Batch,
  parts: AppendParts = {},
): AppendCommand {
  return { kind: "append", name, count, records, ...plainAppend, ...parts };
}

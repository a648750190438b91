import { createHash } from "node:crypto";
import { createReadStream } from "node:fs";
import { pipeline } from "node:stream/promises";
import type { Command } from "commander";
import { count } from "../../wording/text.ts";
import { connect } from "../connect.ts";
import { assertLasting } from "../files/inputs.ts";
import { answer } from "../output.ts";
import { resumable } from "../resumable.ts";
import type { ImportFormat } from "./import-formats.ts";
import { importSteps } from "./import-steps.ts";
import { sendSteps } from "./send-steps.ts";
import { assertThere, tailsOf } from "./tails-of.ts";

export interface ImportOptions {
  readonly format: ImportFormat;
  readonly contentType?: string;
}

/** Makes a log of a file. */
export async function importLog(
  name: string,
  path: string,
  { format, contentType }: ImportOptions,
  command: Command,
): Promise<void> {
  await assertLasting(path);
  const from = `import ${await digestOf(path)}`;
  const target = { name, from, format, contentType: contentType ?? null, now: Date.now() };
  // The whole file is checked before anything is written.
  let records = 0;
  for await (const { step } of importSteps(path, target)) if (step.kind === "batch") records += step.count;
  const client = connect(command);
  await tailsOf(client.timberline, from, new Set([name]), name);
  const steps = importSteps(path, target);
  await resumable(() => sendSteps(client, steps, "Importing", records));
  await assertThere(client.timberline, [name], name);
  await answer(command, { name, records }, () => `${name} has ${count(records, "record")}.`);
}

/** So that only the same file goes on with a log. */
async function digestOf(path: string): Promise<string> {
  const hash = createHash("sha256");
  await pipeline(createReadStream(path), hash);
  return hash.digest("hex").slice(0, 16);
}

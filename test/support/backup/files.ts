import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished } from "vitest";
import { selectAllLogs, selectOneLog } from "../../../src/backup/contents.ts";
import { encodeFrame, readFrames } from "../../../src/backup/frames.ts";
import { generateRestoreSteps } from "../../../src/backup/replay.ts";
import { Connection } from "../../../src/client/connection.ts";
import { downloadBackup } from "../../../src/client/download-backup.ts";
import { readBackup } from "../../../src/handlers/backup/read-backup.ts";
import { slotOf } from "../../../src/log/slot.ts";
import type { RestoreCommand } from "../../../src/log/types.ts";
import { BackupFile } from "../../../src/tools/cli/backup/back-up.ts";
import { readFileSections } from "../../../src/tools/cli/backup/sections-in.ts";
import { sendSteps } from "../../../src/tools/cli/backup/send-steps.ts";
import { Harness, oneRegion } from "../worker/api/harness.ts";
import { inPieces } from "./rounds.ts";

/** A file that lasts until the end of the test. */
export function fileOf(bytes: Uint8Array = new Uint8Array()): string {
  const directory = mkdtempSync(join(tmpdir(), "timberline-shards-"));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const path = join(directory, "file");
  writeFileSync(path, bytes);
  return path;
}

export const clusterWith = (shards: number): Harness =>
  new Harness({ ...oneRegion, TIMBERLINE_SHARDS: `${shards}` });

/** The first name with this beginning that belongs to the k-th of four shards. */
export function nameIn(k: number, beginning: string): string {
  for (let at = 0; ; at += 1) if (slotOf(`${beginning}${at}`) >> 14 === k) return `${beginning}${at}`;
}

/** Each request comes to a new isolate, which knows neither the shards nor an alias. */
export function connectionTo(api: Harness, before?: (path: string) => unknown): Connection {
  const root = "http://timberline.localhost";
  const fetch = async (url: string, { method = "GET", body = null, headers = {} }: RequestInit) => {
    await before?.(url.slice(root.length));
    return api.sibling().request(method, url.slice(root.length), { body, headers });
  };
  return new Connection({ url: root, fetch });
}

export async function backedUp(api: Harness, path = fileOf()): Promise<string> {
  const file = await BackupFile.open(path);
  await downloadBackup(connectionTo(api), file).finally(() => file.close());
  return path;
}

/** The sections of a file, each in its frame. */
export async function framesIn(path: string): Promise<readonly Uint8Array[]> {
  const frames: Uint8Array[] = [];
  for await (const payload of readFrames(inPieces([readFileSync(path)]))) frames.push(encodeFrame(payload));
  return frames;
}

/** Resumes a copy of a backup, as if it had been interrupted just before its last section. */
export async function resumed(api: Harness, path: string): Promise<string> {
  return backedUp(api, fileOf(Buffer.concat((await framesIn(path)).slice(0, -1))));
}

/** The steps for all logs, or for `log` under the name `copy`. */
export async function stepsIn(path: string, log?: string): Promise<AsyncIterable<RestoreCommand>> {
  const contents = await readBackup(readFileSections(path));
  const selection = log === undefined ? selectAllLogs(contents) : selectOneLog(contents, log, "copy");
  if (selection === null) throw new Error(`there is no ${log}`);
  const options = { from: "file", epoch: 1, keepsAll: false, tails: new Map() };
  return generateRestoreSteps(() => readFileSections(path), selection, options);
}

export async function restore(api: Harness, path: string, log?: string): Promise<Harness> {
  await sendSteps(connectionTo(api), await stepsIn(path, log), () => undefined, 0);
  return api;
}

export async function done(answer: Promise<{ readonly status: number }>): Promise<void> {
  expect((await answer).status).toBeLessThan(300);
}

export const dataOf = async (api: Harness, name: string) =>
  (await api.read(name)).json.records.map(({ data }: { data: string }) => data);

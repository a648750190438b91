import type { Connection } from "../client/connection.ts";
import { isProblem, isRefusal, TimberlineError } from "../client/errors.ts";
import { failureIn, unreachable } from "../client/failure.ts";
import { backoffMs, pause } from "../client/pause.ts";
import { BackupError, decodePart, type End, framesOf, type Head, isSameBackup, type Part } from "./parts.ts";

/** How long an answer may be silent before it counts as cut off, ms. */
const silenceMs = 30_000;
/** The most attempts in a row that bring nothing. */
const attemptsMax = 10;

/** Where a backup is written. */
export interface Destination {
  /** The head that was written. Null: nothing is written yet. */
  readonly head: Head | null;
  /** All rows up to this index are written. */
  readonly after: number;
  /** Adds the next part. `payload` is the payload of its frame. */
  append(payload: Uint8Array, part: Part): Promise<void>;
}

/** Follows the progress of a download. */
interface DownloadWatch {
  /** `done` of about `total` entries are downloaded. */
  onProgress?(done: number, total: number): void;
  /** Called when the answer broke off, before the cluster is asked again. */
  onLost?(error: unknown): Promise<void>;
}

interface Received {
  readonly payload: Uint8Array;
  readonly part: Part;
  /** About how many entries the cluster has. */
  readonly total: number;
}

/**
 * Downloads a backup to its end, even if connections are lost. `connection` leads to `main`. Throws `BackupError` and the errors
 * of `destination`. Throws `TimberlineError` if the cluster refuses or can't be reached.
 */
export async function download(
  connection: Connection,
  cluster: string,
  destination: Destination,
  watch: DownloadWatch = {},
): Promise<End> {
  for (let attempt = 1; ; attempt += 1) {
    const { after } = destination;
    let lost: unknown;
    const onLost = (error: unknown): void => {
      lost = error;
    };
    const parts = received(connection, cluster, destination, attempt > 1, onLost);
    for await (const { payload, part, total } of parts) {
      await destination.append(payload, part);
      if (part.kind === "end") return part;
      watch.onProgress?.(destination.after, Math.max(total, destination.after));
    }
    if (attempt === 1 && lost !== undefined) await watch.onLost?.(lost);
    if (destination.after > after) attempt = 0;
    else if (attempt < attemptsMax) await pause(backoffMs(attempt));
    else if (lost instanceof TimberlineError) throw lost;
    else throw new BackupError("cut", "The backup makes no progress. Try again later.");
  }
}

/**
 * The next parts, until the answer ends or breaks off. Throws only if it makes no sense to ask again. `isKnown`: the cluster has
 * answered an earlier attempt.
 */
async function* received(
  connection: Connection,
  cluster: string,
  destination: Destination,
  isKnown: boolean,
  onLost: (error: unknown) => void,
): AsyncGenerator<Received, void, undefined> {
  try {
    for await (const next of answered(connection, cluster, destination.after)) {
      const { head } = destination;
      if (next.part.kind !== "head" || head === null) yield next;
      else if (!isSameBackup(next.part, head)) throw beganAsAnother();
    }
  } catch (error) {
    // The cluster was asked to continue beyond its end.
    if (destination.after > 0 && isProblem(error, "invalid-request")) throw beganAsAnother();
    const isFinal = error instanceof BackupError && (error.fault === "other" || error.fault === "newer");
    // An address that has never answered may be wrong.
    const isWrongAddress = !isKnown && destination.head === null && !isTemporary(error);
    if (isWrongAddress || isRefusal(error) || isFinal) throw error;
    onLost(error);
  }
}

const beganAsAnother = (): BackupError =>
  new BackupError("other", "The existing data belongs to another backup.");

/** Whether the cluster has answered that it can't serve this now. */
const isTemporary = (error: unknown): boolean =>
  error instanceof TimberlineError &&
  (error.problem.status >= 500 || error.problem.status === 429) &&
  error.problem.kind !== "unexpected-answer";

/** The parts of one answer. */
async function* answered(
  connection: Connection,
  cluster: string,
  after: number,
): AsyncGenerator<Received, void, undefined> {
  const lost = new AbortController();
  const listen = () => setTimeout(() => lost.abort(), silenceMs);
  const path = `clusters/${encodeURIComponent(cluster)}/backup`;
  const call = { path, query: { after } };
  const request = connection.requestOf(call, await connection.token());
  let timer = listen();
  try {
    const answer = await connection.send(call, request, lost.signal).catch((error: unknown) => {
      throw unreachable(connection.url(path), error);
    });
    const { ok, status, headers, body } = answer;
    const isPage = headers.get("Content-Type")?.startsWith("text/");
    if (!ok || isPage || body === null)
      throw failureIn({ ok, status, headers, text: await answer.text() }, path).error;
    const total = Number(headers.get("Timberline-Index"));
    let isFirst = true;
    for await (const payload of framesOf(body)) {
      clearTimeout(timer);
      yield { payload, part: decodePart(payload, isFirst), total };
      isFirst = false;
      timer = listen();
    }
  } finally {
    clearTimeout(timer);
    lost.abort();
  }
}

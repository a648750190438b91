// Downloads a backup, and resumes after lost connections.
//
// A backup is a sequence of sections, shard by shard. A section is written only if it continues what the
// destination already has, and the position advances only after the write. So an interrupted download can be
// resumed, and is refused if the existing data belongs to another backup.
//
// The shards take turns. During the last round, they hold their outputs (decision 47).

import { isCopyStart } from "../backup/changes.ts";
import { BackupError, readFrames } from "../backup/frames.ts";
import { HOLD_MS_MAX } from "../backup/hold.ts";
import {
  type BackupPosition,
  decodeSection,
  encodeSectionPayload,
  isSameSource,
  type Section,
  type WholeShard,
} from "../backup/sections.ts";
import { startPlainTimer } from "../isolate/timers.ts";
import { shardIdAt } from "../log/slot.ts";
import { whileOutputsHeld } from "./backup-hold.ts";
import type { Connection } from "./connection.ts";
import { isProblem, isRefusal, TimberlineError } from "./errors.ts";
import { classifyErrorResponse, unreachableError } from "./failure.ts";
import { backoffMs, pause } from "./pause.ts";

/**
 * How long a response may be silent before it counts as cut off. A salvage gets longer, because it first
 * waits for a leader and then for silent nodes.
 */
const silenceMs = { backup: 30_000, salvage: 60_000 };
/** The download gives up after this many consecutive attempts without progress. */
const ATTEMPTS_MAX = 10;
/** How often a download may start over because the nodes have compacted entries that it had yet to read. */
const RESTARTS_MAX = 3;

/** When the first hold expires. Each further attempt gets twice as long. */
const HOLD_MS = 15_000;
const HOLDS_MAX = 5;
const SMALL_ROUND_BYTES = 1_048_576;

/** Where a backup is written. */
export interface BackupDestination {
  /** How much of the backup has been written. The download advances it. */
  readonly position: BackupPosition;
  /** Adds the next section. `payload` is the payload of its frame. */
  append(payload: Uint8Array): Promise<void>;
}

/** What to download, and who follows the progress. */
interface DownloadOptions {
  /** Also reads shards that have no leader, from a surviving node. */
  readonly salvage?: boolean;
  /** `done` of about `total` bytes are downloaded. Shards that have not begun are not counted. */
  onProgress?(done: number, total: number): void;
  /** Called when the response was cut off, before the download resumes. */
  onLost?(error: unknown): Promise<void>;
}

interface Received {
  readonly payload: Uint8Array;
  readonly section: Section;
  /** About how many bytes the shard has. */
  readonly total: number;
}

/**
 * Downloads a backup to its end, even if connections are lost. Throws
 * `BackupError` and the errors of `destination`. Throws `TimberlineError` if the cluster refuses or can't be
 * reached.
 */
export async function downloadBackup(
  connection: Connection,
  destination: BackupDestination,
  options: DownloadOptions = {},
): Promise<readonly WholeShard[]> {
  const { position } = destination;
  // The shards of an interrupted round may be days old, so its size says nothing about the next one.
  const isResumed = !position.isEmpty && !position.isWhole;
  const rounds = new Rounds(connection, destination, options);
  const round = () => rounds.untilCurrent();
  if (isResumed) await round();
  for (let attempt = 0; attempt < HOLDS_MAX; attempt += 1) {
    // Two backups at the same time break each other's holds, until chance lets one go first.
    if (attempt > 1) await pause(Math.random() * HOLD_MS);
    await catchUp(position, round);
    if (position.isWhole) return position.shards;
    if (!(await whileOutputsHeld(connection, Math.min(HOLD_MS * 2 ** attempt, HOLD_MS_MAX), round))) continue;
    await destination.append(encodeSectionPayload({ kind: "seal" }));
    position.pass({ kind: "seal" });
    return position.shards;
  }
  throw new BackupError(
    "truncated",
    "The backup could not read all shards as one consistent state. Is another backup running? Try again.",
  );
}

/** Reads rounds until one is small or they stop shrinking, so that the next one needs only a short hold. */
async function catchUp(position: BackupPosition, round: () => Promise<number>): Promise<void> {
  for (let before = Number.POSITIVE_INFINITY; !position.isWhole; ) {
    const bytes = await round();
    if (bytes <= SMALL_ROUND_BYTES || bytes > 0.75 * before) return;
    before = bytes;
  }
}

class Rounds {
  readonly #connection: Connection;
  readonly #destination: BackupDestination;
  readonly #options: DownloadOptions;
  /** These two are by the first slot of a shard. */
  readonly #sizes = new Map<number, number>();
  readonly #restarts = new Map<number, number>();
  #bytes = 0;

  constructor(connection: Connection, destination: BackupDestination, options: DownloadOptions) {
    this.#connection = connection;
    this.#destination = destination;
    this.#options = options;
  }

  /** Reads on until all shards are current in the same round. Returns how many bytes that added. */
  async untilCurrent(): Promise<number> {
    const before = this.#bytes;
    do await this.#turn();
    while (!this.#destination.position.isCurrent);
    return this.#bytes - before;
  }

  async #turn(): Promise<void> {
    const { position } = this.#destination;
    for (let attempt = 1; ; attempt += 1) {
      const { index, key } = position.copied;
      let lost: unknown;
      const onLost = (error: unknown): void => {
        lost = error;
      };
      const response = answered(this.#connection, position, this.#options);
      for await (const next of received(response, position, attempt > 1, onLost)) {
        await this.#write(next);
        if (next.section.kind === "end") return;
      }
      if (attempt === 1 && lost !== undefined) await this.#options.onLost?.(lost);
      if (position.copied.index !== index || position.copied.key !== key) attempt = 0;
      else if (attempt < ATTEMPTS_MAX) await pause(backoffMs(attempt));
      else if (lost instanceof TimberlineError) throw lost;
      else throw new BackupError("truncated", "The backup is not making progress. Try again later.");
    }
  }

  async #write({ payload, section, total }: Received): Promise<void> {
    const { position } = this.#destination;
    const { slot, copied } = position;
    if (section.kind === "changes" && isCopyStart(section.from) && !isCopyStart(copied)) {
      const restarts = (this.#restarts.get(slot) ?? 0) + 1;
      if (restarts > RESTARTS_MAX)
        throw new BackupError("truncated", "The backup can't keep up with the cluster's writes.");
      this.#restarts.set(slot, restarts);
    }
    await this.#destination.append(payload);
    position.pass(section);
    this.#bytes += payload.length;
    this.#sizes.set(slot, total);
    const size = [...this.#sizes.values()].reduce((sum, bytes) => sum + bytes);
    this.#options.onProgress?.(this.#bytes, Math.max(this.#bytes, size));
  }
}

/**
 * Yields the sections that continue `position`, until the response ends or is cut off. Throws only if a retry
 * would be pointless, and passes other errors to `onLost`. `isKnown` says that this is not the first attempt.
 */
async function* received(
  sections: AsyncIterable<Received>,
  position: BackupPosition,
  isKnown: boolean,
  onLost: (error: unknown) => void,
): AsyncGenerator<Received, void, undefined> {
  try {
    for await (const next of sections) {
      const { section } = next;
      if (section.kind === "head" && position.head !== null && isSameSource(section, position.head)) continue;
      if (!position.isNext(section)) throw otherBackupError();
      yield next;
    }
  } catch (error) {
    // Our position is beyond the end of the shard's log, so the existing data can't have come from there.
    const isBeyond = position.copied.index > 0 && isProblem(error, "invalid-request");
    if (isBeyond || isProblem(error, "not-found")) throw otherBackupError();
    const isFinal = error instanceof BackupError && (error.fault === "other" || error.fault === "format");
    // An address that has never answered may be wrong.
    const isWrongAddress = !isKnown && position.isEmpty && !isTemporary(error);
    if (isWrongAddress || isRefusal(error) || isProblem(error, "misconfigured") || isFinal) throw error;
    onLost(error);
  }
}

const otherBackupError = (): BackupError =>
  new BackupError("other", "The existing data belongs to another backup.");

/** Whether the cluster has answered that it can't serve this now. */
const isTemporary = (error: unknown): boolean =>
  error instanceof TimberlineError &&
  (error.problem.status >= 500 || error.problem.status === 429) &&
  error.problem.kind !== "misconfigured" &&
  error.problem.kind !== "unexpected-answer";

/** Requests the backup from a position, and yields the sections of that one response. */
async function* answered(
  connection: Connection,
  { copied, slot }: BackupPosition,
  { salvage = false }: DownloadOptions,
): AsyncGenerator<Received, void, undefined> {
  const lost = new AbortController();
  const listen = () => startPlainTimer(salvage ? silenceMs.salvage : silenceMs.backup, () => lost.abort());
  const path = "cluster/backup";
  const request = {
    path,
    query: {
      ...(!isCopyStart(copied) && { after: copied.index, key: copied.key ?? undefined }),
      shard: slot === 0 ? undefined : shardIdAt(slot),
      salvage: salvage ? "true" : undefined,
    },
  };
  const init = connection.initOf(request, await connection.token());
  let cancelTimer = listen();
  try {
    const answer = await connection.send(request, init, lost.signal).catch((error: unknown) => {
      throw unreachableError(connection.url(path), error);
    });
    const { ok, status, headers, body } = answer;
    // A backup is binary, so text comes from another server, such as a proxy that asks for a login.
    const isPage = headers.get("Content-Type")?.startsWith("text/");
    if (!ok || isPage || body === null)
      throw classifyErrorResponse({ ok, status, headers, text: await answer.text() }).error;
    const total = Number(headers.get("Timberline-Size"));
    let isFirst = true;
    for await (const payload of readFrames(body)) {
      cancelTimer();
      yield { payload, section: decodeSection(payload, isFirst), total };
      isFirst = false;
      cancelTimer = listen();
    }
  } finally {
    cancelTimer();
    lost.abort();
  }
}

/**
 * The ids of records, which handlers pass to other services as idempotency keys (decision 58). A retry must
 * get the same id from every version, so these functions must never change.
 *
 * They use HMAC (RFC 2104). A client that could predict an id could use it first, and the handler's own
 * request would be dropped as a duplicate.
 */

import { hmac } from "@noble/hashes/hmac.js";
import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex } from "@noble/hashes/utils.js";
import { toBase64 } from "../../client/codec.ts";
import { fingerprintOf } from "../../log/fingerprint.ts";
import type { RawRecord } from "../../log/records.ts";
import type { Job } from "../rules/invocation.ts";
import { stripTimerTag } from "../rules/named-timers.ts";

const utf8 = new TextEncoder();
const sign = (key: string, text: string): Uint8Array => hmac(sha256, utf8.encode(key), utf8.encode(text));

/** The characters of Base64 in an output's id: 120 bits. */
export const OUTPUT_ID_LENGTH = 20;

type Identity = Pick<RawRecord, "outputId"> & { readonly seq: number; readonly timestamp: number };

/**
 * The secret key of a record for one handler.
 *
 * An appended record is known by its position and its time, because a restore can free that position for
 * another record. An output may be appended again after a restore, elsewhere and later, so it brings its own
 * id. The receiver's secret plays no part in that case, because it may be newer than the backup.
 */
export function recordKey({ log, secret }: Job, handler: string, record: Identity): string {
  const { outputId, seq, timestamp } = record;
  if (outputId !== undefined) return bytesToHex(sign(stripTimerTag(outputId), `${handler} ${log}`));
  return bytesToHex(sign(secret, `${log} ${seq} ${timestamp}`));
}

/**
 * A record's public id is only the first half of its secret key. So whoever learns it still can't derive the
 * ids of the outputs.
 */
export const recordId = (key: string): string => key.slice(0, 32);

/**
 * A tick's id follows from this and its scheduled time. Suppose that a call after the backup set a daily
 * timer again. The restored log never gets that call, so the id must not depend on who set the timer.
 */
export const repeatingTimerId = ({ log, secret }: Job, name: string): string =>
  toBase64(sign(secret, `${log} timer ${name}`)).slice(0, OUTPUT_ID_LENGTH);

interface Cause {
  readonly key: () => string;
}

/**
 * Derives the ids of the outputs of one run.
 *
 * Their order alone would not do. Suppose that a run charges Ann and Ben, and after a restore only Ben. His
 * charge would get her id. So an id depends on the content, and only identical outputs are numbered.
 */
export class OutputIds {
  readonly #causes: readonly Cause[];
  readonly #replayedAt: number | undefined;
  #key: string | undefined;
  readonly #counts = new Map<string, number>();

  /** A run has consecutive records, so its first and last one stand for all. */
  constructor(records: readonly Cause[], { replayedAt }: Job) {
    this.#causes = records.filter((_, at) => at === 0 || at === records.length - 1);
    this.#replayedAt = replayedAt;
  }

  next(target: string, { format, headers, value }: RawRecord): string {
    const output = JSON.stringify([target, format, headers, fingerprintOf(value)]);
    const count = this.#counts.get(output) ?? 0;
    this.#counts.set(output, count + 1);
    this.#key ??= this.#causes.map(({ key }) => key()).join("");
    const text = [output, count, this.#replayedAt].join(" ");
    return toBase64(sign(this.#key, text)).slice(0, OUTPUT_ID_LENGTH);
  }
}

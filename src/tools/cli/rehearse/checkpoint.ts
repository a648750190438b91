/** The rehearsal step that shows whether Cloudflare's storage holds appends up during a checkpoint. */
import { randomBytes } from "node:crypto";
import { defaultStoreOptions } from "../../../base/store-options.ts";
import { formatRounded } from "../../../wording/text.ts";
import { measureMs } from "../../rehearsal/protocol.ts";
import { type Finding, measuredFinding, type Trial } from "./trial.ts";

const { blobBytesMin, replayMax } = defaultStoreOptions;

/** A larger batch would get a row of its own, which no checkpoint writes again. */
const RECORD_BYTES = blobBytesMin - 512;
/** Each has a log of its own, because concurrent appends to one log are coalesced into a larger batch. */
const WRITERS = 8;
/** Enough to force a checkpoint of the largest size, and a quarter more to run beside it. */
export const CHECKPOINT_APPENDS = Math.ceil((1.25 * replayMax.bytes) / RECORD_BYTES);

/**
 * Measures how long a checkpoint delays appends. No client can see when a checkpoint runs. But appends are in
 * flight all the time, so the slowest one bounds its pause, and the median is the time without one.
 */
export async function measureCheckpointPause({ client, signal }: Trial): Promise<readonly Finding[]> {
  const logs = Array.from({ length: WRITERS }, (_, at) => client.log(`checkpoint-${at}`));
  await Promise.all(logs.map((log) => log.create({}, { signal })));
  const tookMs: number[] = [];
  let left = CHECKPOINT_APPENDS;
  await Promise.all(
    logs.map(async (log) => {
      while (left-- > 0) {
        // Storage can't compress random data away.
        const data = randomBytes(0.75 * RECORD_BYTES).toString("base64");
        tookMs.push(await measureMs(() => log.append({ data }, { signal })));
      }
    }),
  );
  // Otherwise the later split would copy them.
  await Promise.all(logs.map((log) => log.delete({ signal })));

  tookMs.sort((a, b) => a - b);
  const below = (share: number) => `${formatRounded(tookMs[Math.ceil(share * tookMs.length) - 1] ?? 0)} ms`;
  const result =
    `the slowest of ${formatRounded(tookMs.length)} appends from here ${below(1)}, ` +
    `p99 ${below(0.99)}, median ${below(0.5)}`;
  return [measuredFinding("pause: a large checkpoint", result)];
}

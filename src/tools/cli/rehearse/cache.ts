import { pause } from "../../../client/pause.ts";
import { formatDuration } from "../../../wording/text.ts";
import { checkedFinding, type Finding, type Trial } from "./trial.ts";

/** Slightly more than the two seconds by which a cached read may be stale. */
const STALE_MS = 2_500;
/** The cached page can expire during a slow append, so a single miss proves nothing. */
const ATTEMPTS_MAX = 5;

/**
 * Checks that the cache keeps a page, and not for too long. A read that lacks an acknowledged record came
 * from the cache.
 */
export async function checkCache({ client, signal }: Trial): Promise<readonly Finding[]> {
  const log = client.log("cache");
  await log.create({}, { signal });
  const cachedTail = async () => (await log.page({ consistency: "cached", signal })).tail;
  for (let tail = 1; tail <= ATTEMPTS_MAX; tail += 1) {
    await cachedTail();
    await log.append({ data: "x" }, { signal });
    if ((await cachedTail()) === tail) continue;
    await pause(STALE_MS, signal);
    const isFresh = (await cachedTail()) === tail;
    const delay = formatDuration(STALE_MS);
    const result = `kept a page, and ${isFresh ? "no longer" : "still"} served it ${delay} later`;
    return [checkedFinding("cache", isFresh, result)];
  }
  return [checkedFinding("cache", false, `kept none of ${ATTEMPTS_MAX} pages`)];
}

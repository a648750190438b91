import type { LogCreated, LogDescription } from "../client/log-description.ts";
import { archiveText, retentionText } from "../wording/settings.ts";
import { exactSpan, size, time } from "../wording/text.ts";
import { pairs } from "./output.ts";

/** A log for people. What is not set is left out. */
export function logText(log: LogCreated | LogDescription): string {
  const records = log.tail - log.earliest;
  const range = records === 0 ? "none" : `${records}, from ${log.earliest} to ${log.tail - 1}`;
  const facts = {
    log: log.name,
    records: "bytes" in log ? `${range} (${size(log.bytes)})` : range,
    created: time(log.createdAt),
    changed: "timestamp" in log ? time(log.timestamp) : null,
    restored:
      "restored" in log && log.restored?.whole === false
        ? "not whole yet: it takes no records. Run the same restore or import again, or delete it"
        : null,
    closed: log.closed ? "yes: no more records will come" : null,
    keeps: retentionText(log.retention),
    archives: archiveText(log.archive),
    archived: log.archived > (log.fork?.start ?? log.earliest) ? `records before ${log.archived}` : null,
    type: log.contentType,
    "fencing token": log.fencingToken,
    "fork of": log.fork && `${log.fork.source}, up to ${log.fork.start}`,
    expires: log.expiresAt && time(log.expiresAt),
    "time to live": log.ttlS && `${exactSpan(log.ttlS * 1_000)} after its last use`,
  };
  return pairs(
    Object.fromEntries(Object.entries(facts).filter((fact): fact is [string, string] => Boolean(fact[1]))),
  );
}

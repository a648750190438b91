// V8 compiles a function when it first runs. That time counts against a request's limit of 10 ms on the free
// plan, while the start of an isolate may take a second (decision 71).

import { withFingerprint } from "../log/fingerprint.ts";
import { encodeRecords } from "../log/records.ts";
import { appendCommand } from "../log/state.ts";
import { logParams } from "../protocol/http/parameters.ts";
import { parseRequestPart } from "../protocol/http/validation.ts";
import { nodeOptionsFrom } from "../protocol/platform/node-options.ts";
import { decodeRequest, encodeRequest } from "../protocol/transport/request-codec.ts";

/**
 * Runs pure functions that most first requests need. An evicted node waits for this too, so prefer those that
 * a node would run anyway. The runtime allows no timers, random values or I/O during the start.
 */
export function warmUp(): void {
  nodeOptionsFrom({});
  const { log } = parseRequestPart(logParams, "path", { log: "example" });
  const records = encodeRecords([{ format: "binary", headers: [], value: Uint8Array.of(1) }]);
  const producer = withFingerprint({ id: "example", epoch: 0, seq: 2 ** 40 }, records);
  const command = appendCommand(log, { count: 1, records }, { producer });
  const request = { kind: "command", command } as const;
  decodeRequest(encodeRequest({ request, timeoutMs: 10_000, forwarded: false, knownIndex: null }));
}

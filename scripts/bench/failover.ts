import { fetchUntilOk } from "../../src/tools/local/requests.ts";
import type { Work } from "./contender.ts";
import { type LoadRequest, loadResult } from "./load.ts";

interface Append extends LoadRequest {
  readonly contentType: string;
  readonly body: string;
}

/** The time from the crash of a leader until an append is answered, over and over. */
export const failover = ({ method, path, contentType, body }: Append): Work => ({
  records: 1,
  async run(server, seconds) {
    if (server.crashLeader === undefined) throw new Error("This server has no leader");
    const startedAt = performance.now();
    const timesMs: number[] = [];
    do {
      const crashedAt = performance.now();
      await server.crashLeader();
      await fetchUntilOk(new URL(path, server.url), {
        method,
        headers: { "content-type": contentType },
        body,
      });
      timesMs.push(performance.now() - crashedAt);
    } while (performance.now() < startedAt + seconds * 1_000);
    return loadResult(timesMs, performance.now() - startedAt);
  },
});

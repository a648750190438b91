import { costMs } from "../../isolate/rate-limiter.ts";
import type { QueryResult } from "../../protocol/transport/requests.ts";

/** What it costs to read and send a result, in ms. */
export function resultCostMs(result: QueryResult): number {
  switch (result.kind) {
    case "page":
    case "exported":
      return (
        rowsCostMs(result.batches.map(({ records }) => records)) +
        Math.max(0, result.next - result.from) * costMs.value +
        ("snapshot" in result && result.snapshot ? rowsCostMs([result.snapshot.value]) : 0)
      );
    case "backup":
      return rowsCostMs([result.changes.data]);
    case "archived":
      return rowsCostMs(result.batches.map(({ records }) => records));
    case "metadata-list":
      return rowsCostMs(result.entries.map(({ value }) => value));
    case "pulled": {
      const { part } = result;
      if (part.kind === "chunk") return rowsCostMs([part.chunk.data]);
      return part.kind === "entries" ? rowsCostMs(part.entries.map(({ data }) => data)) : costMs.row;
    }
    case "logs":
      // A search looks through many names, even if it finds none.
      return Math.max(result.logs.length, 50) * 2 * costMs.row;
    case "changed-logs": {
      const { keys, rows, bytes } = result.work;
      return keys * 3 * costMs.value + rows * costMs.row + bytes * costMs.byteSent;
    }
    case "names":
      return result.names.length * costMs.row;
    case "ends":
      return result.ends.length * costMs.row;
    case "usage":
      return result.rows * 3 * costMs.value;
    case "quotas":
    case "description":
    case "moved":
    case "log-not-found":
      return costMs.row;
    case "log-gone":
      // To find the fork that still reads the log, the node may walk the longest possible chain of forks.
      return 200 * costMs.row;
  }
}

const rowsCostMs = (rows: readonly Uint8Array[]): number =>
  rows.reduce((sum, { length }) => sum + costMs.row + length * costMs.byteSent, 0);

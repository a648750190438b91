import { readdirSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { startTimberline } from "../../../src/tools/testing.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { appendText, createLog } from "../../support/cluster/requests.ts";
import { range } from "../../support/range.ts";
import { searchSize } from "../../support/suite/nightly.ts";
import { waitFor } from "../../support/wait.ts";

const storageBytesMax = 2_000_000;
const recordBytes = 100_000;
/** Together they have several times the bytes that a node may store. */
const count = (searchSize({ usual: 3, nightly: 10 }) * storageBytesMax) / recordBytes;

const vars = {
  TIMBERLINE_STORAGE_MAX_BYTES: String(storageBytesMax),
  TIMBERLINE_ARCHIVE_AFTER_BYTES: "200000",
  TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "400000",
};
const cluster = useCluster({ vars });

const textOf = (i: number): string => `${i} `.padEnd(recordBytes, "x");

/** How many objects are in the bucket. */
const objects = (): number => readdirSync(join(cluster.directory, "data/r2/TIMBERLINE_ARCHIVE/blobs")).length;

/** The size of the largest node's storage, bytes. */
async function storageBytes(): Promise<number> {
  const metrics = await (await fetch(new URL("/metrics", cluster.url))).text();
  const sizes = metrics.matchAll(/^timberline_node_storage_bytes\{.*\} (\S+)$/gm);
  return Math.max(...Array.from(sizes, ([, size]) => Number(size)));
}

test("a log of several times the size of its nodes is read, forked, trimmed and deleted, and leaves nothing", async () => {
  const { url } = cluster;
  const logs = new Timberline({ url });
  const [source, fork] = [logs.log("source"), logs.log("fork")];
  /** The numbers of the records from `from` on, each of which must be whole. */
  const numbers = async (log: typeof source, from: number): Promise<readonly number[]> => {
    const seen: number[] = [];
    for await (const { seq, data } of log.read({ from })) {
      if (data !== textOf(seq)) throw new Error(`record ${seq} is another one`);
      seen.push(seq);
    }
    return seen;
  };

  await createLog(url, "source");
  // If records come faster than old ones move away, the cluster is full for a moment.
  for (let i = 0; i < count; i += 1) await appendText(url, "source", textOf(i), { id: "p", seq: i });
  expect(await storageBytes()).toBeLessThan(storageBytesMax);
  expect(objects()).toBeGreaterThan(count / 6);
  expect(await numbers(source, 0)).toEqual(range(0, count));
  const followed: number[] = [];
  for await (const { seq } of source.tail({ from: 0 })) if (followed.push(seq) === count) break;
  expect(followed).toEqual(range(0, count));

  await source.fork("fork", { until: count / 2 });

  const program = new Program(cluster.directory, { TIMBERLINE_URL: url });
  const file = join(cluster.directory, "all.backup");
  await using other = await startTimberline({ nodes: 1, vars });
  for (const line of [`backup ${file}`, `restore ${file} --url ${other.url}`])
    expect(await program.run(...line.split(" "))).toMatchObject({ code: 0 });
  const copy = new Timberline({ url: other.url });
  expect(await numbers(copy.log("source"), 0)).toEqual(range(0, count));
  expect(await numbers(copy.log("fork"), 0)).toEqual(range(0, count / 2));

  await source.trim(count - 10);
  expect(await numbers(source, count - 10)).toEqual(range(count - 10, count));
  await source.delete();
  expect(await numbers(fork, 0)).toEqual(range(0, count / 2));
  await fork.delete();
  await waitFor(() => expect(objects()).toBe(0), { interval: 100 });
});

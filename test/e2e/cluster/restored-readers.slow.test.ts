import { join } from "node:path";
import { expect, test } from "vitest";
import { Timberline } from "../../../src/client/index.ts";
import { Program } from "../../support/cli/program.ts";
import { useCluster } from "../../support/cluster/local-cluster.ts";

const vars: Record<string, string> = {};
const cluster = useCluster({ vars, nodes: 1 });

test("after a restore, readers of lost records get an error, and the others go on", async () => {
  const { url, directory } = cluster;
  const program = new Program(directory, { TIMBERLINE_URL: url });
  const file = join(directory, "file.backup");
  const logOf = (name: string) => new Timberline({ url }).log(name);
  const append = (name: string, ...all: string[]) => logOf(name).append(all.map((data) => ({ data })));
  // A reader only reconnects when it is asked for a record. Until then, it is as good as offline.
  const follow = async (name: string) => {
    await logOf(name).create();
    const readers = (["websocket", "events", "poll"] as const).map((via) => {
      const { promise, resolve } = Promise.withResolvers<void>();
      const records = logOf(name).tail({ via, onCaughtUp: resolve })[Symbol.asyncIterator]();
      return { records, first: records.next(), caughtUp: promise };
    });
    for (const { caughtUp } of readers) await caughtUp;
    await append(name, "a");
    for (const { first } of readers) await first;
    return readers.map(({ records }) => records);
  };
  const [ahead, intact] = [await follow("ahead"), await follow("intact")];
  expect(await program.run("backup", file)).toMatchObject({ code: 0 });
  const newer = await follow("newer");
  await append("ahead", "lost");
  for (const reader of ahead) expect((await reader.next()).value?.data).toBe("lost");
  const { next: seq, epoch } = await logOf("ahead").page();

  await cluster.stop();
  vars.TIMBERLINE_CLUSTER = "second";
  await cluster.start();
  expect(await program.run("restore", file)).toMatchObject({ code: 0 });
  for (const name of ["ahead", "intact", "newer"]) await append(name, "b", "c", "d");

  const changed = { problem: { kind: "history-changed" } };
  await Promise.all(
    [...ahead, ...newer].map((reader) => expect(reader.next()).rejects.toMatchObject(changed)),
  );
  await expect(logOf("ahead").page({ from: { seq, epoch } })).rejects.toMatchObject(changed);
  await logOf("intact").close();
  for (const reader of intact)
    expect(await Array.fromAsync(reader, ({ data }) => data)).toEqual(["b", "c", "d"]);
});

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { isProblem, Timberline } from "../../../src/client/index.ts";
import { startCluster } from "../../../src/tools/local/cluster.ts";
import { waitUntil } from "../../support/wait.ts";

function nullIfFull(error: Error): null {
  if (isProblem(error.cause ?? error, "storage-full")) return null;
  throw error;
}

// Only root can make a small disk.
test.skipIf(process.getuid?.() !== 0)(
  "a full disk is reported as one, and the cluster goes on after it",
  async () => {
    const disk = mkdtempSync(join(tmpdir(), "timberline-disk-"));
    execFileSync("mount", ["-t", "tmpfs", "-o", "size=40m", "tmpfs", disk]);
    const said: string[] = [];
    // A call may fail for any reason meanwhile.
    const onLog = ({ message }: { readonly message: string }) =>
      message.includes("did not answer") || said.push(message);
    const cluster = await startCluster({ data: join(disk, "data"), nodes: 1, port: 0, onLog });
    try {
      const log = new Timberline({ url: cluster.url }).log("a");
      await log.create();
      const data = "x".repeat(1_000_000);
      expect(() => writeFileSync(join(disk, "other"), new Uint8Array(50_000_000))).toThrow("ENOSPC");
      const append = () => log.append({ data }, { id: "first" }).catch(nullIfFull);
      const appended = append();
      await expect.poll(() => said).toEqual([expect.stringMatching(/^The disk of .* is full\./)]);
      rmSync(join(disk, "other"));
      // If SQLite has met the full disk before the runtime did, the node refuses appends for up to a minute.
      const stored = (await appended) ?? (await waitUntil(append, { timeout: 90_000, interval: 1_000 }));
      expect(stored.start).toBe(0);

      // Alone it leaves enough room to go on, and says why it takes no more.
      const fill = async (): Promise<never> => {
        for (;;) await log.append({ data });
      };
      await expect(fill()).rejects.toMatchObject({ problem: { kind: "storage-full" } });
      expect((await log.page({ limit: 1 })).records).toHaveLength(1);
      expect(said).toHaveLength(1);
    } finally {
      await cluster.stop();
      execFileSync("umount", [disk]);
      rmSync(disk, { recursive: true });
    }
  },
);

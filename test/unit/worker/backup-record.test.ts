import { expect, test } from "vitest";
import { backupStatus, runAndRecordBackup } from "../../../src/worker/backup-record.ts";

test("a backup has not failed just because R2 refused its record once", async () => {
  let stored = "";
  let puts = 0;
  const bucket = {
    get: async () => (stored === "" ? null : new Response(stored)),
    async put(_: string, value: string) {
      puts += 1;
      if (puts === 2) throw new Error("Reduce your concurrent request rate for the same object.");
      stored = value;
    },
  } as unknown as R2Bucket;
  await runAndRecordBackup(bucket, "main", "0 3 * * *", async () => {});
  expect(await backupStatus(bucket, "main", Date.now() + 3_600_000)).toMatchObject({ state: "ok" });
});

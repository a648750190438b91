/** The command `npm run freeze`. It runs each release that has no frozen files yet, and keeps its data. */

import { existsSync, mkdtempSync, readFileSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { FROZEN, writeFrozen } from "../../support/releases/frozen.ts";
import { type Release, releases } from "../../support/releases/releases.ts";
import { Build } from "./build.ts";
import { databasesIn, dumpOf } from "./folder.ts";
import { leaveData } from "./leave.ts";

async function freeze(release: Release, folder: string): Promise<void> {
  using build = Build.of(release);
  const left = await leaveData(release, build, { nodes: 1, shards: 1, largeBytes: 10_000 }, folder);
  const [tables, ...others] = databasesIn(left.data).filter((tables) => tables.length > 0);
  if (tables === undefined || others.length > 0) throw new Error("the cluster has not exactly one database");
  writeFrozen(release, {
    at: Date.now(),
    evidence: left.evidence,
    database: dumpOf(tables),
    backup: readFileSync(left.backup),
    exports: Object.fromEntries([...left.exports].map(([log, file]) => [log, readFileSync(file, "utf8")])),
    segments: left.segments,
  });
}

for (const release of releases) {
  const path = `${FROZEN}/${release.name}`;
  if (existsSync(join(import.meta.dirname, "../../..", path))) {
    console.log(`${path} stays.`);
    continue;
  }
  const folder = mkdtempSync(join(tmpdir(), "timberline-freeze-"));
  await freeze(release, folder).finally(() => rmSync(folder, { recursive: true }));
  console.log(`${path} is new.`);
}

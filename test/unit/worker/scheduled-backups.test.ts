import fc from "fast-check";
import { expect, test } from "vitest";
import { backupObjectKey, expiredBackups } from "../../../src/worker/scheduled-backups.ts";

const night = Date.UTC(2099, 0, 1, 3);
const dayMs = 86_400_000;
const nightly = "0 3 * * *";

/** The name of a backup from before each trigger kept its own. */
const sharedKey = (at: number, cluster = "main"): string => `${cluster}/${new Date(at).toISOString()}.backup`;

const crons = fc.constantFrom(nightly, "*/5 * * * *", "0 3 * * sun");
const kepts = fc.integer({ min: 1, max: 40 });

test("a backup that names no trigger goes when a nightly one would, whichever trigger runs", () => {
  fc.assert(
    fc.property(crons, kepts, fc.integer({ min: 1, max: 50 }), (cron, kept, days) => {
      const nights = Array.from({ length: days + 1 }, (_, day) => night + day * dayMs);
      const run = { cluster: "main", at: night + days * dayMs, cron, kept };
      const ownKeys = nights.map((at) => backupObjectKey("main", at, nightly));
      const gone = expiredBackups(ownKeys, { ...run, cron: nightly }).length;
      const keys = nights.slice(0, -1).map((at) => sharedKey(at));
      expect(expiredBackups(keys, run)).toEqual(keys.slice(0, gone));
      expect(expiredBackups(keys, { ...run, at: run.at - 1 })).toEqual(keys.slice(0, Math.max(0, gone - 1)));
    }),
  );
});

test("they neither count among a trigger's own backups, nor do those push them out", () => {
  const cron = "*/5 * * * *";
  const own = [1, 2, 3].map((runs) => backupObjectKey("main", night + runs * 300_000, cron));
  const keys = [sharedKey(night - dayMs), sharedKey(night), ...own];
  expect(expiredBackups(keys, { cluster: "main", at: night + 900_000, cron, kept: 2 })).toEqual([own[0]]);
});

test("no other object goes, however old it is", () => {
  const old = sharedKey(0);
  const keys = [
    sharedKey(0, "main2"),
    sharedKey(0, "main/copies"),
    backupObjectKey("main", 0, "0 4 * * *"),
    `${old}.copy`,
    old.replace(".backup", ".before-upgrade.backup"),
    old.replace(".000Z", "Z"),
    old.replace("-01-01", "-02-31"),
    "main/1970-01-01.backup",
    "main/notes.backup",
    "main.schedule.json",
  ];
  expect(expiredBackups([old, ...keys], { cluster: "main", at: night, cron: nightly, kept: 1 })).toEqual([
    old,
  ]);
});

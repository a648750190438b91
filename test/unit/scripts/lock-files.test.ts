import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { extras } from "../../../scripts/extras.ts";

const lockOf = (folder: string) => readFileSync(`${folder}/package-lock.json`, "utf8");

test.each([".", "site/types", ...extras])("the lock file of %s names no registry", (folder) => {
  expect(lockOf(folder).match(/"resolved".*/)?.[0]).toBeUndefined();
});

test.each(extras)("%s hides no package of the root behind another version", (folder) => {
  const [root, own] = [".", folder].map((place) => JSON.parse(lockOf(place)).packages);
  const differing = Object.keys({ ...root[""].dependencies, ...root[""].devDependencies })
    .map((name) => `node_modules/${name}`)
    .filter((path) => path in own && own[path].version !== root[path].version);
  expect(differing).toEqual([]);
});

/** What the frozen files can't show about the schemas 6 and 8. */

import { describe, expect, test } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { forgottenIndex, forgottenUpTo } from "../../../src/log/forgotten.ts";
import { FORGOTTEN_LOG } from "../../../src/log/limits.ts";
import { createCommand } from "../../../src/log/state.ts";
import { differencesCodec } from "../../../src/store/comparison-state.ts";
import { Machine } from "../../support/log/state-machine/machine.ts";
import { storageOn } from "../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../support/node/database/node-database.ts";
import { readFrozen } from "../../support/releases/frozen.ts";
import { releasesWith } from "../../support/releases/releases.ts";

describe.each(releasesWith("open"))("the database of $name", (release) => {
  test("keeps its schema until the first write, which only leaves it to a release that can roll back", () => {
    const database = new NodeDatabase();
    database.sql.exec(readFrozen(release).database);
    const schema = () => database.sql.exec("SELECT version FROM schema_version").one().version;
    const storage = storageOn(database);
    storage.load();
    expect(schema()).toBe(release.schema);
    storage.write({ hardState: null, sleep: "awake", truncateFrom: null, append: [] });
    expect(schema()).toBe(release.duties.includes("roll back") ? release.schema : 12);
    expect(storageOn(database).load()).toMatchObject({ phase: "started" });
  });
});

test("a forgotten time without an index expires no cursor", () => {
  const machine = new Machine();
  machine.run(createCommand(FORGOTTEN_LOG));
  machine.run({
    kind: "metadata",
    name: FORGOTTEN_LOG,
    key: "#time",
    value: pack([7]),
    expectedVersion: null,
  });
  expect([forgottenUpTo(machine.view), forgottenIndex(machine.view)]).toEqual([7, 0]);
});

test("a difference without copies counts against both nodes", () => {
  expect(differencesCodec.read([[1, 3]])).toEqual([{ low: 1, high: 3, copies: [] }]);
});

test.each([3, 4, 5, 7, 9, 10])("the refusal of the unlisted schema %i advises exports", (version) => {
  const database = new NodeDatabase();
  database.sql.exec(`CREATE TABLE schema_version (version); INSERT INTO schema_version VALUES (${version})`);
  expect(() => storageOn(database).load()).toThrow(new RegExp(`has format ${version}, .* export its logs`));
});

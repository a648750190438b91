/** The rows around the store. Those of the store itself are in `../../store/damage.slow.test.ts`. */
import { expect, it } from "vitest";
import { toIndex } from "../../../../src/raft/types.ts";
import { begun, identity, noop, persist, storageOn } from "../../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../../support/node/database/node-database.ts";
import { atIndex, damageRows, extraByte, storedEntries } from "../../../support/node/database/stored.ts";

function written(): NodeDatabase {
  const database = new NodeDatabase();
  const storage = begun(storageOn(database));
  for (const index of [1, 2]) storage.write(persist({ append: [noop(index)] }));
  return database;
}

const tables = ["node", "raft_metadata", "wal_directory", "checkpoint", "wal"];
const faults = tables.flatMap((table) => [
  `UPDATE ${table} SET data = zeroblob(length(data))`,
  `DELETE FROM ${table}`,
]);

it.each([...faults, "DELETE FROM schema_version"])(
  "%s stops the next start, but not a reset",
  (statement) => {
    const database = written();
    database.sql.exec(statement);
    const storage = storageOn(database);
    expect(() => storage.load()).toThrow(expect.objectContaining({ fault: "damaged" }));
    expect(storage.reset(identity)).toBe(true);
    expect([storage.load(), storedEntries(database)]).toMatchObject([{ identity, phase: "prepared" }, []]);
  },
);

it("a storage that is marked as damaged loads, and takes no term from a damaged row", () => {
  const database = written();
  damageRows(database, atIndex(2), extraByte);
  const storage = storageOn(database);
  storage.markDamaged("why");
  expect(storage.load()).toMatchObject({ identity, damage: "why", lastTerm: 0 });
});

it("a damaged row gives no entry, and the rows around it can still be read", () => {
  const database = written();
  damageRows(database, atIndex(1), extraByte);
  const { log } = storageOn(database).store;
  const entriesAt = (index: number) => [...log.entries(toIndex(index), toIndex(index))];
  expect(() => entriesAt(1)).toThrow("of the log is damaged");
  expect(entriesAt(2)).toMatchObject([{ index: 2, term: 1 }]);
});

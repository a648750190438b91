import { expect, test } from "vitest";
import { copyStart } from "../../../src/backup/changes.ts";
import { defaultStoreOptions } from "../../../src/base/store-options.ts";
import { encodeLogEntry, markContinues } from "../../../src/log/entry-codec.ts";
import { backupPart, readPart } from "../../../src/node/backup.ts";
import { NodeTables } from "../../../src/node/database/node-tables.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { toIndex } from "../../../src/raft/types.ts";
import { StoreMemory } from "../../../src/store/memory.ts";
import { begun, command, madeLog, persist } from "../../support/node/database/fixture.ts";
import { NodeDatabase } from "../../support/node/database/node-database.ts";

const range = { from: copyStart, bytesMax: 9_999 };

function backUp({ store }: NodeTables) {
  store.commit(store.log.lastIndex);
  return backupPart(store, range, 0);
}

test.each([
  ["a backup", backUp],
  ["a salvage", (storage: NodeTables) => readPart(range, storage.salvage())],
])("%s has a transaction whole or not at all", (_, read) => {
  const storage = begun(new NodeTables(new NodeDatabase(), new StoreMemory(), defaultStoreOptions));
  const names = () =>
    ["before", "first", "second"].filter((name) =>
      Buffer.from(read(storage)?.changes.data ?? []).includes(name),
    );
  const first = createEntry(toIndex(2), 1, "command", markContinues(encodeLogEntry(madeLog("first", 0, 1))));
  storage.write(persist({ append: [command(1, madeLog("before", 0, 1)), first] }));
  expect(names()).toEqual(["before"]);
  storage.write(persist({ append: [command(3, madeLog("second", 0, 1))] }));
  expect(names()).toEqual(["before", "first", "second"]);
});

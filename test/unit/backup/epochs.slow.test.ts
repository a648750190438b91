import fc from "fast-check";
import { expect, test } from "vitest";
import { type BackupContents, selectAllLogs, selectOneLog } from "../../../src/backup/contents.ts";
import { epochBefore, hasOtherEpoch } from "../../../src/log/epochs.ts";
import { createCommand } from "../../../src/log/state.ts";
import { backUp, stepsFrom, take } from "../../support/backup/rounds.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { appendTo } from "../../support/node/database/fixture.ts";

/** The records of each log. A record is a number that no other append has used. */
type Logs = Readonly<Record<string, readonly number[]>>;

const action = fc.record({
  kind: fc.constantFrom("append", "append", "append", "fork", "backup", "restore", "restore one"),
  name: fc.constantFrom("a", "b"),
  pick: fc.nat(20),
});
type Action = typeof action extends fc.Arbitrary<infer Value> ? Value : never;

class Model {
  #shard = new SmallShard();
  #logs: Logs = {};
  #now = 1_000;
  readonly #backups: { readonly file: readonly Uint8Array[]; readonly logs: Logs }[] = [];
  /** A reader for each record that a log has ever had. */
  readonly #readers = new Map<
    string,
    { name: string; seq: number; record: number; epoch: number | undefined }
  >();

  async act({ kind, name, pick }: Action): Promise<void> {
    this.#now += 1;
    this.#shard.now = this.#now;
    if (kind === "append") this.#append(name);
    else if (kind === "fork") this.#fork(pick);
    else if (kind === "backup") this.#backups.push({ file: await backUp(this.#shard), logs: this.#logs });
    else await this.#restore(pick, kind === "restore one");
  }

  #append(name: string): void {
    this.#shard.run(createCommand(name));
    this.#shard.run(appendTo(name, { count: 1 }));
    this.#logs = { ...this.#logs, [name]: [...(this.#logs[name] ?? []), this.#now] };
  }

  #fork(pick: number): void {
    const { a, b } = this.#logs;
    if (a === undefined || b !== undefined) return;
    const anchor = pick % (a.length + 1);
    this.#shard.run(createCommand("b", { fork: { sourceName: "a", anchor, subOffset: 0, at: null } }));
    this.#logs = { a, b: a.slice(0, anchor) };
  }

  async #restore(pick: number, isOne: boolean): Promise<void> {
    const backup = this.#backups[pick % this.#backups.length];
    if (backup === undefined) return;
    const b = isOne && backup.logs.b;
    if (b) this.#shard.run({ kind: "delete", name: "b" });
    else this.#shard = new SmallShard();
    const select = (contents: BackupContents) =>
      (b && selectOneLog(contents, "b", "b")) || selectAllLogs(contents);
    const now = this.#now;
    take(this.#shard, await stepsFrom(backup.file, { from: `${now}`, epoch: now }, select), { now });
    this.#logs = b ? { ...this.#logs, b } : backup.logs;
  }

  check(): void {
    for (const [name, records] of Object.entries(this.#logs)) {
      const { state } = this.#shard.view.incarnation(name) ?? expect.unreachable();
      for (const reader of this.#readers.values().filter((one) => one.name === name))
        expect(hasOtherEpoch(state, reader.seq + 1, reader.epoch)).toBe(
          records[reader.seq] !== reader.record,
        );
      for (const [seq, record] of records.entries())
        this.#readers.set(`${name} ${record}`, { name, seq, record, epoch: epochBefore(state, seq + 1) });
    }
  }
}

test("through forks and restores, a reader is refused exactly if its last record is gone", async () => {
  await fc.assert(
    fc.asyncProperty(fc.array(action, { minLength: 12, maxLength: 24 }), async (actions) => {
      const model = new Model();
      for (const one of actions) {
        await model.act(one);
        model.check();
      }
    }),
    { numRuns: 60 },
  );
});

/** The type check runs these tests. It fails if one of the incomplete declarations would compile. */
import { expectTypeOf, it } from "vitest";
import type { KeyKind } from "../../../../src/handlers/rules/key-kind.ts";
import type { keyTable } from "../../../../src/handlers/rules/key-table.ts";
import type * as keys from "../../../../src/handlers/rules/keys.ts";
import type { Timer } from "../../../../src/handlers/rules/state.ts";

type Row = typeof keyTable.timer;
type Kind = KeyKind<Timer>;
type With<Columns> = Omit<Row, keyof Columns> & Columns;

type InLog = With<{ deletion: "removes"; erasure: "removes" }>;
type OfShard = With<Omit<typeof keyTable.due, "codec">>;

/** The columns without which a row is no kind of key. */
type Needed<Of> = { [Column in keyof Of]: Omit<Of, Column> extends Kind ? never : Column }[keyof Of];
type AllColumns = "codec" | "owner" | "deletion" | "erasure" | "split" | "usage" | "backup" | "restore";

it("a kind of key needs every column, whoever owns it", () => {
  expectTypeOf<Row | InLog | OfShard>().toExtend<Kind>();
  expectTypeOf<Needed<Row>>().toEqualTypeOf<AllColumns>();
  expectTypeOf<Needed<InLog>>().toEqualTypeOf<AllColumns>();
  expectTypeOf<Needed<OfShard>>().toEqualTypeOf<AllColumns>();
});

it("a key that outlives its log must be erased, moved and counted", () => {
  expectTypeOf<With<{ erasure: "keeps" }>>().not.toExtend<Kind>();
  expectTypeOf<With<{ erasure: "removes" }>>().not.toExtend<Kind>();
  expectTypeOf<With<{ split: "copies" }>>().not.toExtend<Kind>();
  expectTypeOf<With<{ usage: "free" }>>().not.toExtend<Kind>();
});

it("the rules for a backup and for a restore come together", () => {
  expectTypeOf<With<{ backup: "ignores"; restore: "never" }>>().toExtend<Kind>();
  expectTypeOf<With<{ backup: "ignores" }>>().not.toExtend<Kind>();
  expectTypeOf<With<{ restore: "never" }>>().not.toExtend<Kind>();
  expectTypeOf<With<{ backup: "as-cursor"; restore: "as-cursor" }>>().not.toExtend<Kind>();
});

it("a key can only be built for a row of the table", () => {
  expectTypeOf<Parameters<typeof keys.keyFor>[0]>().toEqualTypeOf<keyof typeof keyTable>();
  expectTypeOf<"MetadataKey">().not.toExtend<keyof typeof keys>();
  expectTypeOf<"MetadataFamily">().not.toExtend<keyof typeof keys>();
});

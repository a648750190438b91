/** Tests the golden files themselves. Two fields that are equal in all of them could be swapped unnoticed. */

import { expect, it, vi } from "vitest";
import type * as Packed from "../../../../src/base/packed.ts";
import { misreadHandlerRows } from "../../../../src/handlers/map/golden-rows.ts";
import "../../../../src/node/node.ts";
import { misreadRows } from "../../../../src/node/database/golden-rows.ts";
import { decoders } from "./decode.ts";
import { goldenMessages } from "./messages.ts";

/** For each layout in the source, the names of its fields and the lists that it has read. */
const layouts = vi.hoisted(() => new Map<readonly string[], unknown[][]>());

vi.mock("../../../../src/base/packed.ts", async (original) => {
  const packed = await original<typeof Packed>();
  const tuple: typeof packed.tuple = (layout) => {
    const { write, read } = packed.tuple(layout);
    const lists: unknown[][] = [];
    layouts.set(Object.keys(layout), lists);
    return {
      write,
      read(field) {
        lists.push([...packed.toList(field)]);
        return read(field);
      },
    };
  };
  return { ...packed, tuple };
});

it("any two fields of any layout differ somewhere in the golden files", async () => {
  misreadRows();
  misreadHandlerRows();
  for (const { write, rewrite } of Object.values(goldenMessages)) rewrite(write());
  for (const decode of Object.values(decoders)) await decode();
  const unnoticed = [...layouts].flatMap(([fields, lists]) => {
    const values = fields.map((_, at) => JSON.stringify(lists.map((list) => list[at])));
    return fields
      .filter((_, at) => values.indexOf(values[at] ?? "") < at)
      .map((one) => `${one} of ${fields}`);
  });
  expect(layouts.size).toBeGreaterThan(50);
  expect(unnoticed).toEqual([]);
});

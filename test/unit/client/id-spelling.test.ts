import fc from "fast-check";
import { expect, expectTypeOf, it } from "vitest";
import { z } from "zod";
import { decodeId, type IdSpelling } from "../../../src/client/id-spelling.ts";
import { defineLog, encodeId, withSpelling } from "../../../src/client/index.ts";
import { isLogName } from "../../../src/protocol/http/log-name.ts";
import { anyId, anySpelling, releasedEncodeId } from "../../support/id-spellings.ts";

it("each spelling writes every id as its releases did, and reads it back", () => {
  const property = fc.property(anyId, anySpelling, (id, spelling) => {
    const spelled = withSpelling(spelling);
    const part = releasedEncodeId[spelling](id);
    expect(spelled.encodeId(id)).toBe(part);
    expect(spelled.defineLog("users/:id/notes", z.int()).of({ id }).name).toBe(`users/${part}/notes`);
    expect(decodeId(part, 1, spelling)).toBe(id);

    const { name } = spelled.defineLog(":id", z.int()).of({ id });
    expect(name).toBe(part.startsWith("_") ? `0:${part}` : part);
    expect([isLogName(name), decodeId(name, 0, spelling)]).toEqual([true, id]);
  });
  fc.assert(property, { numRuns: 3_000 });
});

it("the usual functions keep the default spelling, and the same types", () => {
  const colon = withSpelling("colon");
  expectTypeOf(colon.defineLog).toEqualTypeOf(defineLog);
  const property = fc.property(anyId, (id) => {
    const part = releasedEncodeId.default(id);
    expect([id].map(encodeId)).toEqual([part]);
    expect(defineLog("users/:id", z.int()).of({ id }).name).toBe(`users/${part}`);
  });
  fc.assert(property, { numRuns: 1_000 });
});

it("no id reaches the log of another, whichever of `colon` and `default` each of them has", () => {
  const mixable = fc.constantFrom("default", "colon");
  const property = fc.property(anyId, mixable, mixable, fc.nat(1), (id, own, other, at) => {
    const { name } = withSpelling(() => own)
      .defineLog(at === 0 ? ":id" : "users/:id", z.int())
      .of({ id });
    expect([id, null]).toContain(decodeId(name.split("/")[at] ?? "", at, other));
  });
  fc.assert(property, { numRuns: 3_000 });
});

it("a function chooses the spelling of each id, and gets a number as text", () => {
  const mixed = withSpelling((id) => (["a@b", "-1"].includes(id) ? "colon" : "default"));
  expect(["a@b", "c@d", -1, -2].map(mixed.encodeId)).toEqual(["a:40b", "c@d", "0:-1", "-2"]);
  expect(mixed.defineLog(":from/:to", z.int()).of({ from: "a@b", to: "c@d" }).name).toBe("a:40b/c@d");
});

it("refuses an unknown spelling, `tilde` for only some ids, and what is not an id", () => {
  for (const spelling of ["Colon", "toString", undefined, {}])
    expect(() => withSpelling(spelling as IdSpelling)).toThrow(TypeError);
  for (const chosen of ["tilde", undefined, Promise.resolve("colon")])
    expect(() => withSpelling(() => chosen as never).encodeId("a")).toThrow('"default" or "colon"');
  expect(() => withSpelling("colon").encodeId("")).toThrow(TypeError);
});

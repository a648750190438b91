import fc from "fast-check";
import { expect, it } from "vitest";
import { compareUtf8 } from "../../../../src/base/bytes.ts";
import {
  ascendingNumber,
  descendingNumber,
  escapedText,
  type KeyPart,
} from "../../../../src/log/state-machine/typed-keys.ts";

const number = fc.oneof(fc.nat(2_000), fc.maxSafeNat());
const text = fc.oneof(
  fc.string({ unit: "binary" }),
  fc.string({ unit: fc.constantFrom(...'\0 !"}~\x7f\uffff😀'), maxLength: 3 }),
);

function expectOrder<Id>(part: KeyPart<Id>, ids: fc.Arbitrary<Id>, compare: (a: Id, b: Id) => number): void {
  fc.assert(
    fc.property(ids, ids, (a, b) => {
      expect(part.write(a)).toMatch(/^[!-~]*$/);
      expect(part.read(part.write(a))).toBe(a);
      expect(part.write(a) < part.write(b)).toBe(compare(a, b) < 0);
    }),
  );
}

it("numbers sort as they should, and are read back", () => {
  expectOrder(ascendingNumber, number, (a, b) => a - b);
  expectOrder(descendingNumber, number, (a, b) => b - a);
});

it("texts sort by their code points, and are read back", () => {
  expectOrder(escapedText, text, compareUtf8);
});

it("only the prefixes of a text become prefixes of its key", () => {
  fc.assert(
    fc.property(text, text, (a, b) => {
      expect(escapedText.write(a + b).startsWith(escapedText.write(a))).toBe(true);
      expect(escapedText.write(b).startsWith(escapedText.write(a))).toBe(b.startsWith(a));
    }),
  );
});

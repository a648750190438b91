import fc from "fast-check";
import { expect, test } from "vitest";
import { literalPrefix, matchesGlob, somePathMatches } from "../../../../src/handlers/rules/pattern.ts";

test.each([
  ["events/abc", "events/abc", true],
  ["events/abc", "events/abd", false],
  ["events/*", "events/abc", true],
  ["events/*", "events", false],
  ["events/*", "events/abc/d", false],
  ["*/abc", "events/abc", true],
  ["**", "a", true],
  ["**", "a/b/c", true],
  ["events/**", "events", true],
  ["events/**", "events/a/b", true],
  ["events/**", "eventsmore/a", false],
  ["**/log", "log", true],
  ["**/log", "a/b/log", true],
  ["**/log", "a/logs", false],
  ["a/**/z", "a/z", true],
  ["a/**/z", "a/b/c/z", true],
  ["a/**/z", "a/b/c", false],
  ["a/**/b/**/c", "a/x/b/y/b/c", true],
  ["**/*", "a", true],
  ["**/*/*", "a", false],
])("%s matches %s: %s", (pattern, path, matches) => {
  expect(matchesGlob(pattern, path)).toBe(matches);
});

test("a pattern of many ** takes no longer than its length allows", () => {
  const pattern = Array.from({ length: 60 }, () => "**/a").join("/");
  const path = Array.from({ length: 120 }, () => "a").join("/");
  expect(matchesGlob(`${pattern}/b`, path)).toBe(false);
});

test.each([
  ["events/abc", "events/abc"],
  ["events/*", "events/"],
  ["events/**", "events"],
  ["events/*/more", "events/"],
  ["*/more", ""],
  ["**", ""],
])("all paths that match %s begin with %j", (pattern, prefix) => {
  expect(literalPrefix(pattern)).toBe(prefix);
});

test("any pattern matches the same paths as its regular expression", () => {
  const of = (...segments: string[]) =>
    fc.array(fc.constantFrom(...segments), { minLength: 1, maxLength: 7 });
  const wild: Record<string, string> = { "*": "./", "**": "(./)*" };
  const holds = fc.property(of("a", "b", "*", "**"), of("a", "b"), (pattern, path) => {
    const expression = new RegExp(`^${pattern.map((segment) => wild[segment] ?? `${segment}/`).join("")}$`);
    return matchesGlob(pattern.join("/"), path.join("/")) === expression.test(`${path.join("/")}/`);
  });
  fc.assert(holds, { numRuns: 2_000 });
});

const upTo = (length: number, parts: readonly string[]): string[] =>
  length === 0
    ? []
    : [...parts, ...upTo(length - 1, parts).flatMap((rest) => parts.map((part) => `${part}/${rest}`))];

test("patterns leave a path exactly if some name matches the first ones, and none of the others", () => {
  const names = upTo(6, ["a", "b", "c"]);
  const patterns = fc.array(fc.constantFrom(...upTo(3, ["a", "b", "*", "**"])), {
    minLength: 1,
    maxLength: 2,
  });
  const property = fc.property(patterns, patterns, (inside, outside) => {
    const isLeft = (name: string) =>
      inside.every((one) => matchesGlob(one, name)) && !outside.some((one) => matchesGlob(one, name));
    expect(somePathMatches(inside, outside)).toBe(names.some(isLeft));
  });
  fc.assert(property);
});

test("two patterns overlap exactly if some name matches both", () => {
  const names = upTo(4, ["a", "b"]);
  const patterns = upTo(3, ["a", "b", "*", "**"]);
  for (const one of patterns) {
    const matching = names.filter((name) => matchesGlob(one, name));
    const expected = patterns.filter((other) => matching.some((name) => matchesGlob(other, name)));
    expect(
      patterns.filter((other) => somePathMatches([one, other], [])),
      one,
    ).toEqual(expected);
  }
});

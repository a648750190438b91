import { expect, test } from "vitest";
import { AFTER_KEYS } from "../../../src/store/map/keys.ts";
import { paginate } from "../../../src/store/page-cuts.ts";

const family = (prefix: string, length: number) =>
  Array.from({ length }, (_, at) => `${prefix}${1_000 + at}`);

const keysOf = (log: number, length: number) => [
  ...family(`l/${log}/b/`, length),
  `l/${log}/h`,
  ...family(`l/${log}/p/`, length),
];

const cutsOf = (keys: readonly string[]): readonly string[] =>
  paginate(
    "",
    AFTER_KEYS,
    keys.map((key) => [key, new Uint8Array(80)]),
    4_096,
  )
    .slice(1)
    .map(({ from }) => from);

test("short logs are not cut", () => {
  const cuts = cutsOf([1, 2, 3, 4].flatMap((log) => keysOf(log, 15)));
  expect(cuts).toEqual(["l/2", "l/3", "l/4"]);
});

test("a long log's tail shares a page with its newest batch and its first producer", () => {
  for (let length = 50; length < 150; length += 1)
    for (const cut of cutsOf(keysOf(1, length))) expect(cut).toMatch(/^l\/1\/[bp]\/\d/);
});

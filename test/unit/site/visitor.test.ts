import fc from "fast-check";
import { expect, it } from "vitest";
import { textOf } from "../../../site/simulation/appends.ts";
import { Film } from "../../../site/simulation/film.ts";
import { stories } from "../../../site/simulation/stories.ts";
import type { Action } from "../../../site/simulation/world.ts";

const node = fc.integer({ min: 1, max: 3 });
const links = {
  between: fc.integer({ min: 0, max: 1 }).map((id) => [id]),
  and: fc.constantFrom([2], [3], [2, 3]),
};

const action: fc.Arbitrary<Action> = fc.oneof(
  fc.record({ kind: fc.constant("append" as const) }),
  fc.record({ kind: fc.constantFrom("crash" as const, "start" as const), node }),
  fc.record({ kind: fc.constantFrom("cut" as const, "heal" as const), ...links }),
  fc.record({ kind: fc.constant("skew" as const), node, rate: fc.constantFrom(0.125, 1, 8) }),
);

const visit = fc.record({
  story: fc.constantFrom(...stories.map(({ story }) => story)),
  changes: fc.array(fc.tuple(fc.integer({ min: 1, max: 2_000 }), action), { maxLength: 12 }),
});

const repair = (size: number): readonly Action[] => {
  const all = Array.from({ length: size + 1 }, (_, id) => id);
  const nodes = all.slice(1);
  return [
    { kind: "heal", between: all, and: all },
    ...nodes.map((node) => ({ kind: "skew", node, rate: 1 }) as const),
    ...nodes.map((node) => ({ kind: "start", node }) as const),
  ];
};

it("whatever a visitor breaks, once all works again, every record is in the log, once and in its order", () => {
  fc.assert(
    fc.property(visit, ({ story, changes }) => {
      const film = new Film(story);
      for (const [ms, change] of changes) {
        film.play(ms);
        film.act(change);
      }
      for (const change of repair(story.order.length)) film.act(change);
      film.play(60_000);
      const { client, committed, servers } = film.run.world;
      const texts = client.records.map(({ text }) => text);
      expect(client.open).toBeNull();
      expect(committed.flatMap((entry) => textOf(entry) ?? [])).toEqual(texts);
      for (const { disk } of servers) expect(disk.log).toEqual(committed);
    }),
    { numRuns: 100 },
  );
});

import { globSync, readFileSync } from "node:fs";
import { describe, expect, it } from "vitest";
import { textOf } from "../../../site/simulation/appends.ts";
import { Film, type Run } from "../../../site/simulation/film.ts";
import { deaths, stories } from "../../../site/simulation/stories.ts";

/** Far more than any story takes, in milliseconds. */
const LONG = 60_000;

const textsOf = ({ world }: Run) => world.committed.flatMap((entry) => textOf(entry) ?? []);

/** Plays a story beat by beat, as a visitor does who only continues. */
function playThrough(film: Film): readonly string[] {
  const ends = film.story.beats.map(({ text }) => {
    expect(film.play(LONG), text).toBe(true);
    return `${film.now} ms: ${text}`;
  });
  return ends;
}

describe.each(stories)("the story “$title”", ({ story }) => {
  it("comes to the end of each of its beats, with every acknowledged record once and in its place", () => {
    const film = new Film(story);
    playThrough(film);
    const { run } = film;
    expect(run.isOver).toBe(true);
    for (const { text, position } of run.world.client.records) {
      if (position !== null) expect(textsOf(run)[position]).toBe(text);
    }
    expect(new Set(textsOf(run)).size).toBe(textsOf(run).length);
  });
});

describe.each(deaths)("when the leader dies $title", (story) => {
  it("the client learns in the end that its record is there, once, and later nodes agree", () => {
    const film = new Film(story);
    playThrough(film);
    expect(film.run.world.client.records).toMatchObject([
      { text: "A", position: 0 },
      { text: "B", position: 1 },
    ]);
    film.act({ kind: "start", node: 1 });
    film.play(LONG);
    expect(textsOf(film.run)).toEqual(["A", "B"]);
  });
});

it("each link from the docs to a story names one that exists", () => {
  const texts = globSync("docs/**/*.md").map((path) => readFileSync(path, "utf8"));
  const linked = texts.flatMap((text) => [...text.matchAll(/simulation\.md#\/([^)]*)/g)].map(([, id]) => id));
  expect(linked).toEqual(expect.arrayContaining(deaths.map(({ id }) => id)));
  expect(stories.map(({ story }) => story.id)).toEqual(expect.arrayContaining(linked));
});

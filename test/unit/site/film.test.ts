import { beforeEach, describe, expect, it } from "vitest";
import { Film, type Story } from "../../../site/simulation/film.ts";
import { deaths } from "../../../site/simulation/stories.ts";

const [, story] = deaths as [Story, Story];
const LONG = 60_000;

let film: Film;

const picture = () => {
  const { lines, servers, network } = film.run.world;
  const states = servers.map(({ state, disk }) => [state?.currentTerm, state?.role.name, disk.log.length]);
  return { now: film.now, lines: [...lines], states, flights: network.flights.size };
};

beforeEach(() => {
  film = new Film(story);
});

describe("a film", () => {
  it("stops at the end of each beat, and not in between", () => {
    expect(film.play(10)).toBe(false);
    expect(film.now).toBe(10);
    expect(film.play(LONG)).toBe(true);
    expect(film.run.beatEnds).toHaveLength(1);
  });

  it("shows the same again after it was set back, with what the visitor did", () => {
    film.play(LONG);
    film.act({ kind: "start", node: 1 });
    film.act({ kind: "crash", node: 3 });
    film.play(2_500);
    const before = picture();
    film.seek(100);
    expect(film.now).toBe(100);
    expect(film.end).toBe(before.now);
    film.seek(before.now);
    expect(picture()).toEqual(before);
  });

  it("forgets what came later, once the visitor changes something earlier", () => {
    film.play(LONG);
    film.play(LONG);
    film.seek(10);
    film.act({ kind: "crash", node: 1 });
    expect(film.end).toBe(10);
    expect(film.play(LONG)).toBe(false);
  });

  it("goes back beat by beat, to the beginning", () => {
    film.play(LONG);
    const first = picture();
    film.play(LONG);
    film.back();
    expect(picture()).toEqual(first);
    film.back();
    expect(film.now).toBe(0);
    film.back();
    expect(film.now).toBe(0);
  });

  it("goes back to the story that the visitor has left", () => {
    film.play(LONG);
    const first = picture();
    film.act({ kind: "crash", node: 2 });
    expect(film.run.isOver).toBe(true);
    film.play(1_000);
    film.back();
    expect(picture()).toEqual(first);
    expect(film.play(LONG)).toBe(true);
  });
});

import { basics } from "./basics.ts";
import { deaths } from "./deaths.ts";
import { faults } from "./faults.ts";
import type { Story } from "./story.ts";

/** Stories that belong together. */
export interface Chapter {
  readonly title: string;
  /** What the titles of its stories begin with where they stand alone. */
  readonly prefix: string;
  readonly stories: readonly Story[];
}

const free: Story = {
  ...{ id: "free", title: "Five nodes, no story", order: [1, 2, 3, 4, 5] },
  intro: "Nothing is planned here. Crash nodes, cut links, append records, and see what the client hears.",
  opening: [],
  beats: [],
};

export const chapters: readonly [Chapter, ...Chapter[]] = [
  { title: "How it works", prefix: "", stories: basics },
  { title: "The leader dies …", prefix: "The leader dies ", stories: deaths },
  { title: "Bad networks, bad clocks", prefix: "", stories: faults },
  { title: "Try it yourself", prefix: "", stories: [free] },
];

/** All stories, in their order, with titles that can stand alone. */
export const stories = chapters.flatMap(({ prefix, stories }) =>
  stories.map((story) => ({ story, title: `${prefix}${story.title}` })),
);

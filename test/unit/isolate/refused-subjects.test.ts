import { expect, test } from "vitest";
import { LISTED_MAX, LISTED_MS, RefusedSubjects } from "../../../src/isolate/refused-subjects.ts";

test("a user who keeps being refused can't hide in a crowd", () => {
  const refused = new RefusedSubjects();
  for (let user = 0; user < 10_000; user++) {
    refused.note("lots/", `${user}`, 0);
    if (user >= 5_000 && user % 10 === 0) refused.note("lots/", "mallory", 0);
  }
  expect(refused.list(0)).toHaveLength(LISTED_MAX);
  expect(refused.list(0)[0]).toMatchObject({ subject: "mallory" });
});

test.each([LISTED_MS, -LISTED_MS])("a user is forgotten once the clock has moved by %i ms", (now) => {
  const refused = new RefusedSubjects();
  refused.note("lots/", "anna", 0);
  expect(refused.list(now)).toEqual([]);
  refused.note("lots/", "anna", now);
  expect(refused.list(now)).toEqual([{ tenant: "lots/", subject: "anna", refusals: 1, lastAt: now }]);
});

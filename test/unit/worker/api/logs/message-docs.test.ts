import { readFileSync } from "node:fs";
import { beforeAll, expect, test } from "vitest";
import { Harness } from "../../../../support/worker/api/harness.ts";

// biome-ignore lint/suspicious/noExplicitAny: a document of any shape
let document: any;
beforeAll(async () => {
  document = (await new Harness().send("GET", "/openapi.json")).json;
});

/** The kinds of messages in one section of the page on protocols. */
function kindsBelow(heading: string): readonly string[] {
  const [, page = ""] = readFileSync("docs/reference/protocols.md", "utf8").split(`### ${heading}\n`);
  const [section = ""] = page.split("\n#");
  const rows = section.split("\n").filter((line) => line.startsWith("| `{"));
  return rows.flatMap((row) => /"kind":([^,}]+)/.exec(row)?.[1]?.match(/[\w-]+/g) ?? []);
}

test.each([
  ["SessionClientMessage", "Client messages"],
  ["SessionServerMessage", "Server messages"],
])('%s has every kind of message of the section "%s"', (name, heading) => {
  const { oneOf, discriminator } = document.components.schemas[name];
  const { propertyName, mapping } = discriminator;
  expect(propertyName).toBe("kind");
  expect(Object.keys(mapping).toSorted()).toEqual(kindsBelow(heading).toSorted());
  expect([...new Set(Object.values(mapping))]).toEqual(oneOf.map(({ $ref }: { $ref: string }) => $ref));
});

test("refers to the messages where a WebSocket is opened", () => {
  const { get: session } = document.paths["/v1/sessions"];
  for (const name of ["SessionClientMessage", "SessionServerMessage"])
    expect(session.description).toContain(`#/components/schemas/${name}`);
});

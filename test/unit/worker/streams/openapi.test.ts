import { beforeAll, describe, expect, test } from "vitest";
import { Harness } from "../../../support/worker/api/harness.ts";

interface Parameter {
  readonly in: string;
  readonly name: string;
}

const api = new Harness();
// biome-ignore lint/suspicious/noExplicitAny: a document of any shape
let document: any;
beforeAll(async () => {
  document = (await api.send("GET", "/openapi.json")).json;
});

const bases = ["/v1/stream", "/v1/stream"];
const producer = ["producer-epoch", "producer-id", "producer-seq"];
const fork = ["stream-fork-offset", "stream-fork-sub-offset", "stream-forked-from"];

describe.each(bases)("the document, of %s", (base) => {
  const namesOf = (method: string, part: string): readonly string[] =>
    (document.paths[`${base}/{path}`][method].parameters as Parameter[])
      .filter((parameter) => parameter.in === part)
      .map(({ name }) => name)
      .toSorted();

  test.each([
    ["put", ["stream-closed", "stream-expires-at", ...fork, "stream-ttl"]],
    ["post", [...producer, "stream-closed", "stream-seq"]],
    ["get", ["if-none-match", "last-event-id"]],
    ["head", []],
    ["delete", []],
  ])("lists the headers that %s takes, and a page of another origin may send them", async (method, names) => {
    expect(namesOf(method, "header")).toEqual(names);
    const { headers } = await api.send("OPTIONS", "/v1/stream/a");
    const allowed = headers.get("Access-Control-Allow-Headers")?.toLowerCase().split(",");
    expect(allowed).toEqual(expect.arrayContaining(names));
  });

  test("lists the query parameters of a read", () => {
    expect(namesOf("get", "query")).toEqual(["access_token", "cursor", "live", "offset"]);
    const events = document.paths[`${base}/{path}`].get.responses[200].content["text/event-stream"];
    expect(events.schema.description).toContain("#/components/schemas/StreamControl");
    expect(Object.keys(document.components.schemas.StreamControl.properties)).toContain("streamNextOffset");
  });

  test("says that a preflight needs no token", () => {
    expect(document.paths[`${base}/{path}`].options.security).toEqual([]);
  });
});

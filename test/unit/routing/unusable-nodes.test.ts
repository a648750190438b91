import { expect, it, vi } from "vitest";
import { BAD_BUILD, UnusableStorageError } from "../../../src/protocol/transport/classes.ts";
import { type Harness, problem, withLog } from "../../support/worker/api/harness.ts";

/** A cluster in which these nodes can't start. Node 1 was the leader. */
async function withBadBuildOn(...ids: readonly number[]): Promise<Harness> {
  const api = await withLog();
  const { nodes } = api;
  const [ask, status] = [nodes.ask.bind(nodes), nodes.status.bind(nodes)];
  const refuse = () => Promise.reject(new UnusableStorageError(BAD_BUILD));
  vi.spyOn(nodes, "ask").mockImplementation((to, ...rest) =>
    ids.includes(to.id) ? refuse() : ask(to, ...rest),
  );
  vi.spyOn(nodes, "status").mockImplementation((to) => (ids.includes(to.id) ? refuse() : status(to)));
  for (const id of ids) api.cluster.stop(id);
  return api;
}

it.each([1, 2])("requests go around node %i if it can't start, and the status says why", async (id) => {
  const api = await withBadBuildOn(id);
  expect((await api.appendRecords("a", { data: "x" })).json).toMatchObject({ start: 0 });
  expect((await api.sibling().read("a")).json.records).toHaveLength(1);
  const { members } = (await api.send("GET", "/v1/cluster")).json;
  expect(members[id - 1]).toMatchObject({ state: "unreachable", error: BAD_BUILD });
});

it("the status goes around the object of the bootstrap record too", async () => {
  const api = await withBadBuildOn(1);
  vi.spyOn(api.nodes, "bootstrapRecord").mockRejectedValue(new UnusableStorageError(BAD_BUILD));
  expect((await api.send("GET", "/v1/cluster")).json.members).toHaveLength(3);
});

it.each([[[1, 2]], [[1, 3]], [[1, 2, 3]]])(
  "without the nodes %j, the cluster is misconfigured",
  async (ids) => {
    const api = await withBadBuildOn(...ids);
    const refusal = problem(500, "misconfigured", { detail: BAD_BUILD });
    expect(await api.appendRecords("a", { data: "x" })).toMatchObject(refusal);
    expect(await api.read("a")).toMatchObject(refusal);
    expect(await api.send("GET", "/v1/cluster")).toMatchObject(refusal);
  },
);

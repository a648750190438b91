import { expect, test } from "vitest";
import { pack } from "../../../src/base/packed.ts";
import { BIN_NAMES, encodeNames, nameDigest } from "../../../src/log/forgotten.ts";
import { toSeq } from "../../../src/log/types.ts";
import {
  backedUp,
  clusterWith,
  dataOf,
  done,
  nameIn,
  restore,
  resumed,
  stepsIn,
} from "../../support/backup/files.ts";
import { age, tombstonesAt } from "../../support/node/forgetting.ts";
import { problem } from "../../support/worker/api/harness.ts";

test("a resumed backup brings nothing back, although it has missed the tombstones", async () => {
  const api = clusterWith(1);
  const gone = [nameIn(0, "gone"), nameIn(3, "gone")];
  for (const name of ["kept", ...gone]) await done(api.appendRecords(name, { data: "a" }));
  for (const name of ["removed", "kept"])
    await done(api.sendJson("PUT", `/v1/logs/kept/consumers/${name}`, { position: 1 }));
  await done(api.sendJson("PUT", "/v1/logs/kept/snapshot?before=1", {}));
  const begun = await backedUp(api);
  const removed = ["kept/consumers/removed", "kept/snapshot", ...gone];
  for (const path of removed) await done(api.send("DELETE", `/v1/logs/${path}`));
  await done(api.appendRecords("kept", { data: "b" }));
  age(api.cluster);
  expect(tombstonesAt(api.cluster, 1)).toEqual([]);

  const copy = await restore(clusterWith(2), await resumed(api, begun));
  for (const path of ["kept/consumers/removed", ...gone])
    expect((await copy.send("GET", `/v1/logs/${path}`)).status, path).toBe(404);
  expect((await copy.send("GET", "/v1/logs/kept/snapshot")).json).toMatchObject({ snapshot: null });
  expect(await dataOf(copy, "kept")).toEqual(["a", "b"]);
  await done(copy.send("GET", "/v1/logs/kept/consumers/kept"));
  for (const name of gone)
    expect((await copy.send("PUT", `/v1/logs/${name}`)).json).toMatchObject({ tail: 1 });
});

test("a repeated restore does not bring back a forgotten log, but another file does", async () => {
  const api = clusterWith(1);
  await done(api.appendRecords("a", { data: "a" }));
  const steps: object[] = [];
  for await (const step of await stepsIn(await backedUp(api))) steps.push(step);
  const copy = clusterWith(1);
  const restoreAs = (from: string) => {
    const body = new Uint8Array(pack(steps.map((step) => ({ ...step, from }))));
    return done(copy.send("POST", "/v1/cluster/restore", { body }));
  };
  await restoreAs("monday");
  await done(copy.send("DELETE", "/v1/logs/a"));
  age(copy.cluster);
  expect(tombstonesAt(copy.cluster, 1)).toEqual([]);
  await restoreAs("monday");
  expect(await copy.send("GET", "/v1/logs/a")).toMatchObject(problem(404, "log-not-found"));
  await restoreAs("tuesday");
  expect(await dataOf(copy, "a")).toEqual(["a"]);
});

const name = { digest: nameDigest("a"), end: toSeq(1) };

test.each([
  ["too many names", encodeNames(Array.from({ length: BIN_NAMES + 1 }, () => name))],
  ["a short digest", encodeNames([{ ...name, digest: Uint8Array.of(1) }])],
  ["no room for records", encodeNames([{ ...name, end: toSeq(Number.MAX_SAFE_INTEGER) }])],
  ["other bytes", Uint8Array.of(0xc1)],
])("a restore refuses a bin with %s", async (_, value) => {
  const step = { kind: "forgotten", value };
  const body = new Uint8Array(pack([{ kind: "restore", name: "_forgotten", from: "file", step }]));
  const answer = await clusterWith(1).send("POST", "/v1/cluster/restore", { body });
  expect(answer).toMatchObject(problem(400, "invalid-body"));
});

import { expect, test } from "vitest";
import { unpack } from "../../../src/base/packed.ts";
import { snakeCased } from "../../../src/client/errors.ts";
import { mapSettings, type Setting } from "../../../src/log/settings.ts";
import { createCommand, defaultLogState, defaultSettings } from "../../../src/log/state.ts";
import { encodeLogState } from "../../../src/log/state-codec.ts";
import { toSeq } from "../../../src/log/types.ts";
import { backedUp, clusterWith, restore } from "../../support/backup/files.ts";
import { SmallShard } from "../../support/backup/small-shard.ts";
import { run } from "../../support/log/state-machine/machine.ts";
import { Harness } from "../../support/worker/api/harness.ts";

const samples: Record<Setting["type"], unknown> = {
  boolean: true,
  count: 7,
  seconds: 3_600,
  time: Date.UTC(2999, 0),
  mediaType: "text/plain",
  retention: { ageMs: 60_000, bytes: null, records: 5 },
  archive: { afterBytes: 9, afterAgeMs: null },
};

/** Settings as the API has them: a sample where `isSet`, and the default elsewhere. */
const where = (isSet: (setting: Setting) => unknown) =>
  snakeCased(mapSettings((setting) => (isSet(setting) ? samples[setting.type] : setting.default)));

test("each setting of the table is set, changed, inherited and restored as its row says", async () => {
  const api = new Harness({ TIMBERLINE_LOCAL: "on", TIMBERLINE_PUBLIC_LOGS: "on" });
  const put = async (name: string, json: object) =>
    (
      await api.send("PUT", `/v1/logs/${name}`, {
        body: JSON.stringify(json),
        headers: { "Content-Type": "application/json" },
      })
    ).json;
  const all = where(() => true);
  expect(await put("a", all)).toMatchObject(all);
  expect(await put("b", {})).toMatchObject(where(() => false));
  expect(await put("b", all)).toMatchObject(where(({ isChangeable }) => isChangeable));
  expect(await put("c", { fork: { source: "a" } })).toMatchObject(where(({ isInherited }) => isInherited));
  const copy = await restore(clusterWith(1), await backedUp(api));
  expect((await copy.send("GET", "/v1/logs/a")).json).toMatchObject(all);
});

test("settings are stored by key, without defaults", () => {
  const state = { ...structuredClone(defaultLogState(toSeq(0), 0)), ttlS: 0 };
  expect(unpack(encodeLogState(state))[1]).toEqual({ ttlS: 0 });
});

test("a node that changes a log keeps a setting of a newer version", () => {
  const machine = new SmallShard();
  const settings = { ...defaultSettings, newer: { bound: 3 } };
  run(machine, [createCommand("a", { settings }), { kind: "fence", name: "a", token: "t" }]);
  expect(machine.view.incarnation("a")?.state).toMatchObject({
    ...settings,
    fencingToken: "t",
  });
});

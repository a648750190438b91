// What open sockets get while deployments mix (decision 65). The nodes' own code exposes the secret.

import { beforeEach, describe, expect, it } from "vitest";
import { DISPUTE_MS, viewHashesOf } from "../../../../src/handlers/rules/views.ts";
import type { ClientSocket } from "../../../support/node/sessions/client-socket.ts";
import { exposing, FollowedLedger, newsOf } from "./following.ts";

const open = exposing("sum", "secret");
const migrating = { version: 1, migrations: { 1: (old: object) => old } };
const [OLDER, DEPLOYED, NEWER] = [1, 2, 3];

let app: FollowedLedger;
let socket: ClientSocket;
const sameCode = () => [app.definition(open)];

beforeEach(async () => {
  app = await new FollowedLedger().open(open);
  await app.addThrough(DEPLOYED, sameCode());
  socket = await app.follow({}, { version: DEPLOYED });
  expect(socket.wire.said.splice(0).at(-1).state).toEqual({ sum: 1, secret: 7 });
});

describe.each([
  ["hides a field", exposing("sum"), { sum: 1 }],
  ["hides it in a new version", { ...exposing("sum"), ...migrating }, "state-changed"],
  ["hides it and adds a field", { ...exposing("sum"), state: { sum: 0, more: 0 } }, "state-changed"],
  ["removes expose", { state: open.state }, "dropped"],
  ["leaves the log", { ...open, logs: "in/b" }, "dropped"],
  ["removes the handler", null, "dropped"],
])("code that %s", (_, options, atNewNode) => {
  const code = () => (options ? [app.definition(options)] : []);

  it.each([
    ["deployment", NEWER],
    ["rollback", OLDER],
  ])("silences a node without it, during a gradual %s", async (_, version) => {
    await app.addThrough(version, code());
    await app.addThrough(DEPLOYED, sameCode());
    const resumed = await app.resume(socket);
    await app.addThrough(DEPLOYED, sameCode());
    for (const one of [socket, resumed]) expect(new Set(newsOf(one))).toEqual(new Set(["state-changed"]));
  });

  it("applies to a hibernated socket, even without version_metadata", async () => {
    app = await new FollowedLedger().open(open);
    await app.add(1);
    const before = await app.follow();
    await app.deployAll(code());
    expect(newsOf(await app.resume(before))).toEqual([atNewNode]);
  });
});

it("a deployment and a rollback that leave the view alone cause no signal", async () => {
  for (const version of [NEWER, DEPLOYED]) await app.addThrough(version, sameCode());
  expect(newsOf(socket)).toMatchObject([{ sum: 2 }, { sum: 3 }]);
});

it("a read by new code is enough to signal a quiet state", async () => {
  await app.addThrough(DEPLOYED, sameCode());
  const views = viewHashesOf([app.definition({ ...open, ...migrating })]);
  app.ask({ kind: "state", handler: "bill", name: "in/b", version: NEWER, views });
  await app.pass(100);
  expect(newsOf(socket)).toMatchObject([{ sum: 2 }, "state-changed"]);
});

it("a socket of code that the shard does not know yet gets a signal", async () => {
  const early = await app.follow({}, { version: NEWER });
  expect(newsOf(early)).toEqual(["state-changed"]);
  await app.addThrough(NEWER, sameCode());
  expect(newsOf(early).at(-1)).toMatchObject({ sum: 2 });
});

it("states are sent again only once the older code has been silent", async () => {
  for (let minute = 0; minute < 3; minute += 1) {
    await app.addThrough(OLDER, []);
    await app.pass(DISPUTE_MS);
    await app.addThrough(DEPLOYED, sameCode());
  }
  expect(new Set(newsOf(socket))).toEqual(new Set(["state-changed"]));
  await app.pass(DISPUTE_MS);
  await app.addThrough(DEPLOYED, sameCode());
  expect(newsOf(socket).at(-1)).toMatchObject({ sum: 8 });
});

describe("a quiet state that outgoing code has read is signalled", () => {
  const migrated = { ...open, ...migrating };

  function readThrough(version: number): number {
    const views = viewHashesOf(version === NEWER ? [app.definition(migrated)] : sameCode());
    const answer = app.ask({ kind: "state", handler: "bill", name: "in/a", version, views });
    return answer.kind === "state" ? answer.index : expect.unreachable();
  }

  beforeEach(() => app.deployAll([app.definition(migrated)]));

  it("if a migration has come before the subscription", async () => {
    const before = readThrough(DEPLOYED);
    const since = readThrough(NEWER);
    expect(newsOf(await app.follow({ after: before }))).toEqual(["state-changed"]);
    expect(newsOf(await app.follow({ after: since }))).toEqual([]);
  });

  it("after a rollback", async () => {
    await app.deployAll(sameCode());
    const late = await app.follow({ after: readThrough(NEWER) });
    expect(newsOf(late)).toEqual([]);
    readThrough(DEPLOYED);
    await app.pass(100);
    expect(newsOf(late)).toEqual(["state-changed"]);
  });

  it("once that code is gone", async () => {
    readThrough(NEWER);
    const late = await app.follow({ after: readThrough(DEPLOYED) });
    await app.pass(2 * DISPUTE_MS);
    expect(newsOf(late)).toEqual([]);
    readThrough(NEWER);
    await app.pass(100);
    expect(newsOf(late)).toEqual(["state-changed"]);
  });
});

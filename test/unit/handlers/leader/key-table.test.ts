/** Gives one log a key of each kind, and checks that each event does with them what the table says. */

import { expect, it } from "vitest";
import { mapKeys } from "../../../../src/handlers/map/map-keys.ts";
import {
  type KindName,
  keyKindNamed,
  kindNames,
  outlivingKinds,
} from "../../../../src/handlers/rules/key-table.ts";
import { keyFor } from "../../../../src/handlers/rules/keys.ts";
import { blankCursor } from "../../../../src/handlers/rules/state.ts";
import { MapReads } from "../../../../src/log/state-machine/reads.ts";
import { type Command, type RestoreStep, toSeq } from "../../../../src/log/types.ts";
import type { ErasurePosition } from "../../../../src/protocol/transport/erasure.ts";
import type { Answer } from "../../../../src/protocol/transport/requests.ts";
import { checkBookkeeping } from "../../../simulation/checks/recount.ts";
import { HandlerApp, nameIn } from "../../../support/handlers/leader/handler-app.ts";
import { calling } from "../../../support/handlers/leader/ledger.ts";
import { fileOf, laterApp, restore } from "../../../support/handlers/leader/restoring.ts";
import { encodeValue } from "../../../support/handlers/rules/records.ts";
import { storedMap } from "../../../support/node/database/stored.ts";
import { doing } from "../../../support/node/splitting.ts";

const source = nameIn("main~8", "anna/in/");
const target = nameIn("main~8", "anna/out/");

const logKinds = kindNames.filter((kind) => keyKindNamed(kind).owner === "log");

const toTarget = (step: RestoreStep): Command => ({ kind: "restore", name: target, from: "other", step });
const begin = toTarget({
  kind: "begin",
  start: toSeq(0),
  beyond: toSeq(0),
  createdAt: 1,
  contentType: null,
  fork: null,
});

function deploy(app: HandlerApp, logs = "anna/in/*"): Promise<HandlerApp> {
  const options: object = { logs, state: {}, maxRetries: 0 };
  return app.deploy(
    options,
    ({ json }, context) => {
      Object.assign(context.state as object, { json });
      if (json === "letter") throw new Error("out of ink");
      if (json === "timer") context.emit(target, { json }, { delay: "7d" });
      if (json === "timer") context.setTimer("weekly", { json: "tick" }, { every: "7d" });
      if (json === "outbox") context.emit(target, { json });
    },
    null,
  );
}

/** If you add a kind of key, make this function store one. */
async function withEachKind(): Promise<HandlerApp> {
  const app = await deploy(new HandlerApp());
  // Outputs wait in an outbox while their target is being restored.
  app.do(begin);
  app.cluster.send(app.leader(), calling(source, 1, "call"));
  await app.pass(500);
  app.append(source, "letter", "timer", "outbox");
  await app.pass(2_000);
  expect(storedKinds(app)).toEqual(logKinds);
  return app;
}

const mapOf = (app: HandlerApp, shard = "main") => storedMap(app.cluster.machine(app.leader(shard)).database);

function storedCursor(app: HandlerApp, shard = "main") {
  const map = mapOf(app, shard);
  const id = new MapReads(map).incarnation(source)?.id;
  return id === undefined ? null : mapKeys.cursors(id).at("bill").get(map);
}

function storedKinds(app: HandlerApp, shard = "main"): readonly KindName[] {
  return logKinds.filter((kind) => {
    if (kind === "cursor") return storedCursor(app, shard) !== null;
    const { log, key } = keyFor(kind, "bill", source);
    return app.keys(key, log, shard).length > 0;
  });
}

it("a deletion leaves just the kinds that it keeps, and they still count", async () => {
  const app = await withEachKind();
  checkBookkeeping(mapOf(app));
  app.do({ kind: "delete", name: source });
  expect(storedKinds(app)).toEqual(logKinds.filter((kind) => keyKindNamed(kind).deletion === "keeps"));
  checkBookkeeping(mapOf(app));
});

it("an erasure leaves no kind", async () => {
  const app = await withEachKind();
  for (const pass of ["logs", "copies"] as const)
    for (let position: ErasurePosition | null = { pass, after: "", nonce: null }; position !== null; ) {
      const answer: Answer = app.ask({ kind: "erase", name: "anna/", isPrefix: true, position });
      if (answer.kind !== "erase") throw new Error(JSON.stringify(answer));
      position = answer.next;
    }
  expect(storedKinds(app)).toEqual([]);
  checkBookkeeping(mapOf(app));
});

it("an erasure comes to dead letters last, because other keys can turn into them", () => {
  expect(outlivingKinds.at(-1)).toBe("letter");
});

it("a split moves each kind", async () => {
  const app = await withEachKind();
  app.split();
  await app.until(() => storedKinds(app).length === 0);
  expect(storedKinds(app, "main~8")).toEqual(logKinds);
});

it("a restore brings back each kind that has a rule for it", async () => {
  const file = await fileOf(await withEachKind());
  // This cluster lacks the code, so it can't compute a key again.
  const app = await laterApp();
  await restore(app, file);
  expect(storedKinds(app)).toEqual(logKinds.filter((kind) => keyKindNamed(kind).restore !== "never"));
  checkBookkeeping(mapOf(app));
});

it("the deletion of a handler leaves only the shard's own kinds", async () => {
  const app = await withEachKind();
  app.reload([]);
  app.restart();
  await app.pass(10_000);
  expect(app.operate({ kind: "delete" })).toMatchObject({ result: { isDone: true } });
  expect(storedKinds(app)).toEqual([]);
  expect(app.keys("").filter((key) => key.includes("bill"))).toEqual([]);
  checkBookkeeping(mapOf(app));
});

it.each(["living", "deleted"])("the deletion of uncovered data clears a %s log", async (life) => {
  const app = await withEachKind();
  if (life === "deleted") app.do({ kind: "delete", name: source });
  await deploy(app, "bert/*");

  const deletion = { kind: "delete-uncovered", pattern: "bert/*" } as const;
  expect(app.operate(deletion)).toMatchObject({ result: { isDone: true } });
  await app.pass(10_000);

  // A log that had work gets one more turn, which stores a new cursor.
  expect(storedKinds(app).filter((kind) => kind !== "cursor")).toEqual([]);
  expect(storedCursor(app)?.position ?? 0).toBe(0);
  checkBookkeeping(mapOf(app));
});

it.each([
  ["a cursor beyond the tail", { cursor: encodeValue({ ...blankCursor, position: 1 }) }, "beyond-tail"],
  ["a kind that only newer code has", { values: [["novelty", encodeValue({})]] }, "busy"],
])("a leader does not restore %s", async (_, fields, reason) => {
  const app = await deploy(new HandlerApp());
  app.do(begin);
  const value = encodeValue({ handler: "bill", hasTargets: true, values: [], cursor: null, ...fields });
  expect(JSON.stringify(app.ask(doing(toTarget({ kind: "layer", value }))))).toContain(`"${reason}"`);
});

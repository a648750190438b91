/** A node wakes up after a deployment, and finds hints and attachments of a shape that it does not know. */

import fc from "fast-check";
import { afterEach, describe, expect, it, vi } from "vitest";
import { pack, unpack } from "../../../../src/base/packed.ts";
import { readHandlerHints } from "../../../../src/handlers/leader/sleep-hints.ts";
import { noLimits } from "../../../../src/log/metadata.ts";
import { createCommand, defaultSettings, keepAll } from "../../../../src/log/state.ts";
import { NodeTables } from "../../../../src/node/database/node-tables.ts";
import { toAttachment } from "../../../../src/node/sessions/attachment.ts";
import { readSleepHints } from "../../../../src/node/sleep-hints.ts";
import { closeCodes } from "../../../../src/protocol/sessions/protocol.ts";
import { ScriptedCluster } from "../../../simulation/scripted/cluster.ts";
import { HandlerApp } from "../../../support/handlers/leader/handler-app.ts";
import { MemoryBucket } from "../../../support/node/memory-bucket.ts";
import { ClientSocket } from "../../../support/node/sessions/client-socket.ts";
import { doing } from "../../../support/node/splitting.ts";
import { hints, sessions } from "./hibernation.ts";

afterEach(() => void vi.restoreAllMocks());

const typeOf = (value: unknown): string => Object.prototype.toString.call(value);
const isMap = (value: unknown): value is object => typeOf(value) === typeOf({});

/** All copies of `value` in which `change` has replaced one part, at any depth. */
function* variants(value: unknown, change: (part: unknown) => readonly unknown[]): Generator<unknown> {
  yield* change(value);
  if (!isMap(value) && !Array.isArray(value)) return;
  for (const [key, part] of Object.entries(value))
    for (const other of variants(part, change)) yield Object.assign(structuredClone(value), { [key]: other });
}

const retyped = (part: unknown): readonly unknown[] =>
  ["x", 0.5, true, [], {}].filter((other) => typeOf(other) !== typeOf(part));

/** With another type, with one more field, or with a field that is gone or renamed. */
function reshaped(part: unknown): readonly unknown[] {
  if (Array.isArray(part) && part.length === 2) return [...retyped(part), part.slice(0, 1), [...part, 1]];
  if (!isMap(part)) return retyped(part);
  const fields = Object.entries(part);
  const fewer = fields.map((_, at) => Object.fromEntries(fields.toSpliced(at, 1)));
  return [...retyped(part), ...fewer, ...[part, ...fewer].map((one) => ({ ...one, added: 1 }))];
}

describe("sleep hints", () => {
  const read = (text: string | null) => readHandlerHints(readSleepHints(text));
  const foreign = Object.entries(hints).flatMap(([name, hint]) =>
    Array.from(variants(hint, reshaped), (other) => [name, other] as const),
  );

  it("a hint of another shape is dropped as a whole, and the others stay", () => {
    for (const [name, other] of foreign)
      expect(read(JSON.stringify({ ...hints, [name]: other }))).toEqual({ ...hints, [name]: undefined });
  });

  it("a leader that can't read them still fires timers, trims logs and enforces limits", async () => {
    const json = fc.array(fc.constantFrom(...foreign), { minLength: 1 }).map(Object.fromEntries);
    const texts = json.map((value) => JSON.stringify(value));
    await fc.assert(
      fc.asyncProperty(texts, (text) => wakeWith(() => text)),
      { numRuns: 20, examples: [["null"], ["not JSON"]] },
    );
  });

  it("a leader drops none of its own", async () => {
    let stored = "";
    await wakeWith((own) => (stored = own));
    expect(read(stored)).toEqual(JSON.parse(stored));
    expect(Object.keys(read(stored))).toEqual(expect.arrayContaining(["handlers", "archiver", "sweeper"]));
  });
});

async function wakeWith(rewrite: (hints: string) => string): Promise<void> {
  vi.restoreAllMocks();
  const app = new HandlerApp({ nodes: 1, archive: new MemoryBucket() });
  const create = (name: string) =>
    app.ask({ ...doing(createCommand(name)), tenant: "t/", limits: { ...noLimits, logs: 2 } });
  await app.deploy({}, ({ json }, { emit }) => emit("later", { json }, { delay: 120_000 }), null);
  app.do(
    createCommand("old", { settings: { ...defaultSettings, retention: { ...keepAll, ageMs: 90_000 } } }),
  );
  for (const log of ["old", "in/a"]) app.append(log, 1);
  create("t/a");
  await app.untilAsleep();

  const { load } = NodeTables.prototype;
  const rewritten = vi.fn(rewrite);
  vi.spyOn(NodeTables.prototype, "load").mockImplementation(function (this: NodeTables) {
    const boot = load.call(this);
    return boot?.hints ? { ...boot, hints: rewritten(boot.hints) } : boot;
  });
  app.restart();
  await app.pass(150_000);
  expect(rewritten).toHaveBeenCalled();
  expect([app.read("later"), app.read("old")]).toEqual([[1], []]);
  expect([create("t/b"), create("t/c")]).toMatchObject([{ kind: "outcome" }, { reason: "logs-limit" }]);
}

describe("a socket's attachment", () => {
  const own = toAttachment(sessions.events);
  const closeCodeWith = (cluster: ScriptedCluster, saved: unknown) =>
    new ClientSocket(cluster, "main/1", {}, () => saved).wire.closed?.code;

  it("closes its socket if it is unreadable, and the node serves the others", async () => {
    const cluster = new ScriptedCluster({ regions: ["weur"] });
    const { expiresAt, ...endless } = own.grant;
    const [reader] = unpack(own.readers);
    const foreign = [
      { ...own, grant: { ...endless, endsAt: expiresAt } },
      { ...own, kind: "newer" },
      { ...own, readers: pack([reader], 99) },
      ...variants(own, retyped),
      ...variants(reader, retyped).map((other) => ({ ...own, readers: pack([other]) })),
      ...fc.sample(fc.anything(), 50),
    ];
    for (const saved of foreign)
      expect(closeCodeWith(cluster, saved), fc.stringify(saved)).toBe(closeCodes.moved);
    cluster.ask(1, doing(createCommand("a")));
    const append = { kind: "append", id: 1, log: "a", records: [{ data: "x" }] };
    expect(await new ClientSocket(cluster, "main/1").request(append)).toEqual(["appended"]);
  });

  it("may have fields that a newer Worker has added", () => {
    expect(
      closeCodeWith(new ScriptedCluster({ regions: ["weur"] }), { ...own, secretId: undefined, added: 1 }),
    ).toBeUndefined();
  });
});

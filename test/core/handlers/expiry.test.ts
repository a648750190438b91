import { describe, expect, it } from "vitest";
import { nextStep } from "../../../src/core/handlers/plan.ts";
import { afterGap } from "../../../src/core/handlers/results.ts";
import { blankCursor } from "../../../src/core/handlers/state.ts";
import { createCommand, plainSettings } from "../../../src/core/log/state.ts";
import type { Command } from "../../../src/core/log/types.ts";
import { appendTo, begun, everything, forkOf, run } from "../../node/storage/fixture.ts";
import { memoryStorage } from "../../node/storage/node-database.ts";
import { context, control, cursorAt, handler, now } from "./context.ts";

const name = "in/a";
const create = createCommand(name, { settings: { ...plainSettings, ttlS: 1 } });
const append = appendTo(name, { count: 3 });
const renew: Command = { kind: "renew", name, touch: false };
const remove: Command = { kind: "delete", name };

/** The log after these rounds of commands. Its time to live ends between any two rounds. */
function sourceAfter(...rounds: readonly (readonly Command[])[]) {
  const storage = begun(memoryStorage());
  for (const [at, commands] of rounds.entries()) run(storage, commands, { now: now + at * 60_000 });
  const view = storage.view(everything);
  const incarnation = view.incarnation(name);
  if (incarnation === null) throw new Error(`there is no log ${name}`);
  return { ...context, incarnation, tail: view.tail(incarnation.id).seq };
}

describe("a name remembers its expired records", () => {
  it.each<[string, Command[][]]>([
    ["a renewal finds the log expired", [[renew]]],
    ["it is created again at once", [[create]]],
    ["it is created again later", [[renew], [create]]],
    ["a fork takes it", [[createCommand("origin"), forkOf("origin", name)]]],
    ["its next log is deleted", [[create, append, remove, create]]],
    ["its next log expires empty", [[create], [create]]],
  ])("if %s", (_, rounds) => {
    const source = sourceAfter([create, append], ...rounds);
    expect(source.incarnation.state.expired).toEqual({ log: 1, from: 0, until: 3, lastUsedAt: now });
    const step = nextStep(cursorAt(1, { log: 1 }), source, now);
    expect(step).toMatchObject({ kind: "gap", cursor: { position: 1 }, until: 3 });
  });

  it("of several logs in a row as one gap", () => {
    const source = sourceAfter([create, append], [create, append], [create]);
    expect(nextStep(blankCursor, source, now)).toMatchObject({ cursor: { position: 0 }, until: 6 });
    expect(nextStep(cursorAt(2, { log: 1 }), source, now)).toMatchObject({
      cursor: { position: 2 },
      until: 6,
    });
  });
});

describe("there is no gap", () => {
  it("if a person deletes the log", () => {
    expect(nextStep(blankCursor, sourceAfter([create, append, remove], [create]), now).kind).toBe("idle");
  });

  it("for a handler that came after the log had expired", () => {
    const source = sourceAfter([create, append], [renew]);
    const later = { ...control, createdAt: now + 120_000 };
    expect(nextStep(blankCursor, { ...source, control: later }, now).kind).toBe("idle");
  });
});

it("expired records get a letter even with onFailure stop, and the next log of the name goes on", () => {
  const stopping = { ...handler, onFailure: "stop" } as const;
  const source = { ...sourceAfter([create, append], [create, append]), handler: stopping };
  const cursor = afterGap(nextStep(blankCursor, source, now).cursor, 3, "expired", source);
  expect(cursor.outbox?.letters).toHaveLength(1);
  expect(nextStep(cursor, source, now)).toMatchObject({ kind: "invoke", cursor: { position: 3 }, until: 6 });
});

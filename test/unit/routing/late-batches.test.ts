import { describe, expect, it, vi } from "vitest";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { AppendQueue } from "../../../src/node/sessions/appends.ts";
import type { AskableNode } from "../../../src/node/sessions/ask.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { isRead } from "../../support/node/database/node-database.ts";
import { Leader } from "../../support/node/leader.ts";

const tuple = (seq: number) => ({ id: "p", epoch: 0, seq });
const batch = (seq: number) => appendTo("a", { producer: tuple(seq) });

function verdict(answer: Answer | undefined): string | undefined {
  if (answer?.kind !== "outcome") return answer?.kind;
  const { outcome } = answer;
  if (outcome.kind === "refused") return outcome.refusal.reason;
  return "duplicate" in outcome && outcome.duplicate ? "duplicate" : outcome.kind;
}

/** A node with the log "a". Each command takes a moment to reach it. */
class Distant extends Leader {
  constructor() {
    super();
    this.command(createCommand("a"));
  }

  override ask(request: Request): Answer | undefined {
    this.pass(5);
    return super.ask(request);
  }

  command(command: Command, beganAt = this.machine.now()): string | undefined {
    return verdict(this.ask({ kind: "command", command, beganAt }));
  }

  /** Sends batches whose requests begin together. */
  pipeline(...seqs: readonly number[]): ReadonlySet<string | undefined> {
    const beganAt = this.machine.now();
    return new Set(seqs.map((seq) => this.command(batch(seq), beganAt)));
  }
}

const allAppended = new Set(["appended"]);

const waysToForget: Readonly<Record<string, (node: Distant) => void>> = {
  "trimmed a week ago": (node) => {
    node.command({ kind: "trim", name: "a", before: 2 });
    node.pass(PRODUCER_MEMORY_MS);
  },
  "deleted and created again": (node) => {
    node.command({ kind: "delete", name: "a" });
    node.command(createCommand("a"));
  },
};

describe.each(Object.entries(waysToForget))("a log that was %s", (_, forget) => {
  function forgetful(): Distant {
    const node = new Distant();
    expect(node.pipeline(0, 1)).toEqual(allAppended);
    forget(node);
    return node;
  }

  it.each<Command>([batch(2), { kind: "close", name: "a", producer: tuple(2) }])(
    "refuses a late $kind from before its producer began again in the same epoch",
    (late) => {
      const node = forgetful();
      const beganAt = node.machine.now();
      expect(node.command(late)).toBe("producer-sequence-gap");
      expect([node.command(batch(0)), node.command(batch(1))]).toEqual(["appended", "appended"]);
      expect([node.command(late, beganAt), node.command(batch(2))]).toEqual(["overtaken", "appended"]);
    },
  );

  it("takes the pipelined batches of a producer that it knows, without a read for each", () => {
    const node = forgetful();
    node.command(batch(0));
    expect(node.pipeline(1, 2)).toEqual(allAppended);
    const statements = vi.spyOn(node.machine.database.sql, "exec");
    expect(node.pipeline(3, 4, 5)).toEqual(allAppended);
    expect(statements.mock.calls.map(([query]) => isRead(query))).toEqual([false, false, false]);
    statements.mockRestore();
  });

  it("takes the batches that a session sends right behind the first one", async () => {
    const node = forgetful();
    const askable = {
      now: () => node.machine.now(),
      pause: async () => {},
      ask: (request: Request) => Promise.resolve().then(() => node.ask(request)),
    };
    const appends = new AppendQueue(askable as unknown as AskableNode);
    const answers = await Promise.all([0, 1, 2].map((seq) => appends.append(batch(seq))));
    expect(new Set(answers.map(verdict))).toEqual(allAppended);
  });
});

import { describe, expect, it } from "vitest";
import { PRODUCER_MEMORY_MS } from "../../../src/log/limits.ts";
import { ITEM_BYTES, noLimits } from "../../../src/log/metadata.ts";
import { createCommand } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { sumUsagePart } from "../../../src/node/reading/usage.ts";
import { appendTo } from "../../support/node/database/fixture.ts";
import { storedView } from "../../support/node/database/stored.ts";
import { Leader } from "../../support/node/leader.ts";

const quotaBytes = 20 * ITEM_BYTES;

/** A node whose tenant "a" has a quota, and the log "a". */
class Limited extends Leader {
  tail = 0;

  constructor() {
    super();
    this.command(createCommand("a"));
  }

  /** Returns the reason of a failure, or "done". */
  command(command: Command): string {
    this.pass(100);
    const answer = this.ask({
      kind: "command",
      command,
      tenant: "a",
      limits: { ...noLimits, bytes: quotaBytes },
    });
    if (answer?.kind === "failure") return answer.reason;
    expect(answer).toMatchObject({ outcome: { kind: expect.not.stringMatching("refused") } });
    return "done";
  }

  collect(): void {
    for (let alarms = 0; alarms < 3; alarms += 1) {
      this.fireAlarm(10_000);
      this.flush();
    }
  }

  /** Appends a record as a producer, and trims it. */
  produce(id = `${this.tail}`.padStart(255, "0"), seq = 0): string {
    const verdict = this.command(appendTo("a", { producer: { id, epoch: 0, seq } }));
    if (verdict !== "done") return verdict;
    this.tail += 1;
    this.command({ kind: "trim", name: "a", before: this.tail });
    this.collect();
    return verdict;
  }

  get usedBytes(): number {
    return sumUsagePart({ prefix: "a", after: null }, storedView(this.machine.database)).bytes;
  }
}

describe("producers whose records are trimmed", () => {
  function filled(): Limited {
    const node = new Limited();
    for (let round = 0; round < 100; round += 1) node.produce();
    node.restart();
    node.collect();
    expect(node.produce()).toBe("bytes-limit");
    const items = [...storedView(node.machine.database).map.scan("", "~")];
    expect(items.flat().reduce((sum, { length }) => sum + length, 0)).toBeLessThan(quotaBytes);
    return node;
  }

  it("count until they are forgotten, although the tenant can append nothing meanwhile", () => {
    const node = filled();
    const usedAfter = (ms: number): number => {
      expect(node.produce()).toBe("bytes-limit");
      node.pass(ms);
      node.collect();
      return node.usedBytes;
    };
    expect(usedAfter(PRODUCER_MEMORY_MS / 2)).toBeGreaterThan(quotaBytes - ITEM_BYTES);
    expect(usedAfter(PRODUCER_MEMORY_MS / 2)).toBe(ITEM_BYTES);
    expect(node.produce()).toBe("done");
  });

  it("count no more once their log is deleted", () => {
    const node = filled();
    node.command({ kind: "delete", name: "a" });
    expect(node.usedBytes).toBe(ITEM_BYTES);
  });

  it("count once each, however much they append", () => {
    const node = new Limited();
    node.produce("p");
    const { usedBytes } = node;
    for (const seq of [1, 2, 3]) node.produce("p", seq);
    expect([usedBytes > ITEM_BYTES, node.usedBytes]).toEqual([true, usedBytes]);
  });
});

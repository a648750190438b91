import { expect, it, vi } from "vitest";
import { range } from "../rules/records.ts";
import { HandlerApp } from "./handler-app.ts";

it.each(range(1, 4))(
  "an output and a state are stored once if the leader is lost after write %d of a follower",
  async (writes) => {
    // Each message carries a single entry, unless a transaction keeps several together.
    const app = new HandlerApp({ options: { appendBytesMax: 1, inflightMax: 1 } });
    await app.deploy(
      { state: { sum: 0 } } as object,
      async ({ json }, context) => {
        const state = context.state as { sum: number };
        await app.io(50);
        state.sum += Number(json);
        context.emit("out", { json: state.sum });
      },
      null,
    );
    app.append("in/a", 1);
    await app.until(() => app.calls.length === 1);
    await app.pass(20);
    const write = vi.spyOn(app.cluster.machine("main/2").storage, "write");
    await app.until(() => write.mock.calls.length >= writes || app.cluster.node(2).status()?.asleep === true);
    app.down.add("main/1");
    await app.pass(10_000);

    app.append("in/a", 10);
    await app.pass(10_000);
    expect(app.read()).toEqual([1, 11]);
  },
);

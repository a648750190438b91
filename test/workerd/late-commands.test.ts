import { describe, expect, it } from "vitest";
import { encodeRecords } from "../../src/core/log/records.ts";
import { appendCommand, createCommand, plainSettings } from "../../src/core/log/state.ts";
import type { Command } from "../../src/core/log/types.ts";
import { askNode, linkTo, type NodeLink } from "../../src/protocol/transport/calls.ts";
import type { Answer } from "../../src/protocol/transport/requests.ts";
import { TestCluster } from "./cluster.ts";

const asked = (command: Command) => ({ kind: "command", command }) as const;
const fence = (token: string): Command => ({ kind: "fence", name: "a", token });
const remove: Command = { kind: "delete", name: "a" };
const close: Command = { kind: "close", name: "a", producer: null };
const keep = (records: number | null): Command => {
  const retention = { ...plainSettings.retention, records };
  return createCommand("a", { settings: { ...plainSettings, retention }, existing: "set" });
};
const append = appendCommand("a", {
  count: 1,
  records: encodeRecords([{ format: "text", headers: [], value: new Uint8Array(1) }]),
});

/** A call on its way to a node, which arrives when `release` is called. */
function held(link: NodeLink): { readonly link: NodeLink; readonly release: () => void } {
  let release = (): void => {};
  const released = new Promise<void>((resolve) => {
    release = resolve;
  });
  const fetch = async (url: string, { signal: _, ...init }: RequestInit) => {
    await released;
    return link.stub.fetch(url, init);
  };
  return { link: { ...link, stub: { fetch } as unknown as DurableObjectStub }, release };
}

const overtaken = { kind: "outcome", outcome: { kind: "refused", refusal: { reason: "overtaken" } } };

/** What comes of a call that hangs for a second, and then until all of `meanwhile` has happened. */
async function answerTo(
  late: Command,
  meanwhile: readonly Command[],
  { isKnown = true, isForwarded = false } = {},
): Promise<Answer> {
  const cluster = await new TestCluster(3).bootstrap();
  await cluster.create("a");
  const leader = await cluster.leader();
  // The clock of a node is known by the node's name.
  const node = isForwarded ? (leader % 3) + 1 : leader;
  const link = linkTo(cluster.nodes, cluster.member(node));
  const { link: slow, release } = held(isKnown ? link : { ...link, name: `new ${link.name}` });
  const options = { timeoutMs: 60_000, forwarded: !isForwarded, knownIndex: null };
  const reply = askNode(slow, asked(late), options);
  // What a quicker call tells of the node's clock may be wrong by as much.
  await new Promise((resolve) => setTimeout(resolve, 1_100));
  for (const command of meanwhile)
    expect(await cluster.ask(leader, asked(command))).toMatchObject({ kind: "outcome" });
  release();
  return (await reply).answer;
}

describe("a call that hangs has no effect once its client's next attempt was answered, and others have changed that:", () => {
  it.each<[string, Command, readonly Command[]]>([
    ["sets a fencing token", fence("old"), [fence("old"), fence("new")]],
    ["sets a retention", keep(1), [keep(1), keep(null)]],
    ["closes a log", close, [close, remove, createCommand("a")]],
    ["appends", append, [remove, createCommand("a")]],
    ["deletes a log", remove, [remove, createCommand("a")]],
    ["creates a log", createCommand("a"), [remove]],
  ])("one that %s", async (_, late, meanwhile) => {
    expect(await answerTo(late, meanwhile)).toMatchObject(overtaken);
  });

  it("also the first call of a Worker to the node", async () => {
    const isKnown = false;
    expect(await answerTo(fence("old"), [fence("new")], { isKnown })).toMatchObject(overtaken);
    const forwarded = await answerTo(fence("old"), [fence("new")], { isKnown, isForwarded: true });
    expect(forwarded).toMatchObject(overtaken);
  });
});

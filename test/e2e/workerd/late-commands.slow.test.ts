import { describe, expect, it } from "vitest";
import type { Command } from "../../../src/log/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import { askNode, linkTo, type NodeLink } from "../../../src/protocol/transport/rpcs.ts";
import { TestCluster } from "./cluster.ts";

const asked = (command: Command) => ({ kind: "command", command }) as const;
const fence = (token: string): Command => ({ kind: "fence", name: "a", token });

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
  // A quicker call's estimate of the node's clock may be wrong by as much.
  await new Promise((resolve) => setTimeout(resolve, 1_100));
  for (const command of meanwhile)
    expect(await cluster.ask(leader, asked(command))).toMatchObject({ kind: "outcome" });
  release();
  return (await reply).answer;
}

describe("a call that hangs has no effect once its client's next attempt was answered, and others have changed that:", () => {
  it("one that sets a fencing token", async () => {
    expect(await answerTo(fence("old"), [fence("old"), fence("new")])).toMatchObject(overtaken);
  });

  it("also the first call of a Worker to the node", async () => {
    const isKnown = false;
    expect(await answerTo(fence("old"), [fence("new")], { isKnown })).toMatchObject(overtaken);
    const forwarded = await answerTo(fence("old"), [fence("new")], { isKnown, isForwarded: true });
    expect(forwarded).toMatchObject(overtaken);
  });
});

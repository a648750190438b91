import { beforeEach, describe, expect, it } from "vitest";
import { subscriptionInput } from "../../src/protocol/subscriptions/configuration.ts";
import type { Change } from "../../src/protocol/subscriptions/operation.ts";
import { STREAM_ROOT, Stage } from "./stage.ts";

const id = "sub";
const { configuration } = subscriptionInput.parse({ type: "pull-wake", streams: ["a"], wake_stream: "wake" });
const put: Change = { kind: "put", id, prefix: "", configuration, streamRoot: STREAM_ROOT };
const remove: Change = { kind: "delete", id };
const link: Change = { kind: "link", id, paths: ["b"] };
const unlink: Change = { kind: "unlink", id, path: "b" };

let stage: Stage;

beforeEach(() => {
  stage = new Stage();
});

/** Returns a change that begins now, and then hangs while the others are made. */
async function hanging(change: Change, others: readonly Change[]): Promise<Change> {
  const beganAt = stage.now;
  stage.now += 5_000;
  for (const other of others) await stage.operate(other);
  return { ...change, beganAt };
}

describe.each([
  ["", false],
  [", also at a dispatcher that has lost its memory", true],
])("a change of a subscription that arrives late is refused%s:", (_, isEvicted) => {
  it.each<[string, Change, readonly Change[]]>([
    ["a deletion after a new creation", remove, [remove, put]],
    ["a creation after a deletion", put, [put, remove]],
    ["a link after its removal", link, [link, unlink]],
    ["the removal of a link after a new link", unlink, [unlink, link]],
    ["a link after a new creation", link, [remove, put]],
  ])("%s", async (_, change, others) => {
    await stage.operate(put);
    const late = await hanging(change, others);
    if (isEvicted) stage.evict();
    const written = stage.backend.commands.length;
    await expect(stage.operate(late)).rejects.toMatchObject({ kind: "overtaken" });
    expect(stage.backend.commands).toHaveLength(written);
    expect((await stage.operate(change)).status).toBeLessThan(300);
  });
});

describe("a change of a subscription", () => {
  it.each<[string, Change, readonly Change[], number]>([
    ["a creation finds what it asks for", put, [remove, put], 200],
    ["a link meets another link", link, [put, { ...link, paths: ["c"] }], 204],
    ["another subscription was deleted", { ...put, id: "other" }, [remove], 201],
  ])("may be late if %s", async (_, change, others, status) => {
    await stage.operate(put);
    expect(await stage.operate(await hanging(change, others))).toMatchObject({ status });
  });

  it.each<[string, readonly Change[]]>([
    ["deletes, creates and links", [remove, put, link]],
    ["links and unlinks", [link, unlink, link]],
  ])("is not overtaken by older ones that have waited as long: of a client that %s", async (_, changes) => {
    await stage.operate(put);
    const beganAt = stage.now;
    stage.now += 5_000;
    for (const change of changes)
      expect((await stage.operate({ ...change, beganAt })).status).toBeLessThan(300);
  });

  it("is refused if it began before a change that is forgotten", async () => {
    const late = await hanging(put, [put, remove]);
    stage.now += 600_000;
    await stage.operate({ ...remove, id: "other" });
    await expect(stage.operate(late)).rejects.toMatchObject({ kind: "overtaken" });
  });

  it("that hangs on its way to the nodes ends before its retry does, and so deletes no newer subscription", async () => {
    await stage.operate(put);
    const arrival = Promise.withResolvers<void>();
    stage.backend.mishaps.push(() => arrival.promise);
    const first = stage.operate(remove);
    const later = stage.operate(remove).then(() => stage.operate(put));
    // Without a wait for the first, the later ones need no timer and would be done by then.
    await Promise.race([later, new Promise((resolve) => setTimeout(resolve, 100))]);
    arrival.resolve();
    await Promise.all([first, later]);
    expect(await stage.stored(id)).toMatchObject({ id });
  });
});

import { describe, expect, test, vi } from "vitest";
import {
  decodeConfiguration,
  encodeConfiguration,
  initialConfiguration,
} from "../../../src/raft/configuration.ts";
import { FIRST_FORMAT, NEWEST_FORMAT } from "../../../src/raft/format.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import { type NodeId, toIndex } from "../../../src/raft/types.ts";
import { Cluster, defaults } from "../../support/raft/cluster.ts";
import { imageOf } from "../../support/raft/disk.ts";
import { between } from "../../support/raft/messages.ts";
import { TestNode } from "../../support/raft/node.ts";

// The program of these tests is a later one, which has added a format.
vi.mock("../../../src/raft/format.ts", () => ({ FIRST_FORMAT: 1, NEWEST_FORMAT: 2 }));

const refused = ["upgrade-in-progress"];

/** Node 1 leads, and has heard from all, but nodes of `old` know only the first format. */
function led(old: readonly NodeId[], size = 3, voters = size) {
  const cluster = new Cluster({ size, voters });
  const leader = cluster.elect(1);
  const hear = (): void => {
    cluster.clock.now += defaults.heartbeatMs;
    leader.wake();
    cluster.deliver(...cluster.take("AppendEntries"));
    for (const answer of cluster.take("AppendEntriesAccepted"))
      cluster.deliver(old.includes(answer.from) ? { ...answer, format: FIRST_FORMAT } : answer);
  };
  hear();
  return { cluster, leader, hear };
}

const formatsOf = ({ log }: TestNode): readonly (number | string)[] =>
  log.map(({ kind, data }) => (kind === "configuration" ? decodeConfiguration(data).format : kind));

describe("an entry of a newer format", () => {
  test("comes right after the configuration that allows it, and later ones need no other", () => {
    const { leader } = led([]);
    expect(leader.proposeIn(NEWEST_FORMAT, "a", "b")).toEqual([
      { index: 3, term: 1 },
      { index: 4, term: 1 },
    ]);
    expect(formatsOf(leader)).toEqual(["noop", NEWEST_FORMAT, "command", "command"]);
  });

  test("is refused, and nothing is written, while a member knows only the first format", () => {
    const old = [3];
    const { leader, hear } = led(old);
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toEqual(refused);
    expect(leader.propose("b")).toEqual([{ index: 2, term: 1 }]);
    expect(formatsOf(leader)).toEqual(["noop", "command"]);
    old.pop();
    hear();
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toEqual([{ index: 4, term: 1 }]);
  });

  test("is refused while a member is silent, because nobody knows what it runs", () => {
    const cluster = new Cluster({ size: 3 });
    cluster.partition([1, 2], [3]);
    const leader = cluster.elect(1);
    cluster.heartbeat();
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toEqual(refused);
  });

  test("is refused while a learner knows only the first format", () => {
    const { leader, hear } = led([4], 4, 3);
    leader.change({ add: [4] });
    hear();
    expect(leader.state.configuration.learners).toEqual([4]);
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toEqual(refused);
  });

  test("is refused while a change of the members is not committed, and taken after it", () => {
    const { cluster, leader } = led([]);
    leader.change({ remove: [3] });
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toEqual(refused);
    cluster.run();
    cluster.heartbeat();
    expect(leader.proposeIn(NEWEST_FORMAT, "a")).toHaveLength(1);
    expect(leader.state.configuration).toMatchObject({ voters: [1, 2], outgoing: [], format: NEWEST_FORMAT });
  });

  test("stays allowed when the members change, and under the next leader", () => {
    const { cluster, leader } = led([]);
    leader.proposeIn(NEWEST_FORMAT, "a");
    cluster.run();
    leader.change({ remove: [3] });
    cluster.run();
    cluster.heartbeat();
    const next = cluster.elect(2);
    expect(next.state.configuration).toMatchObject({ voters: [1, 2], format: NEWEST_FORMAT });
    expect(next.proposeIn(NEWEST_FORMAT, "b")).toEqual([{ index: next.state.lastIndex, term: 2 }]);
  });
});

describe("a node whose cluster uses a format that it does not know", () => {
  const configuration = { ...initialConfiguration(["weur", "weur", "weur"]), format: NEWEST_FORMAT + 1 };
  const entry = createEntry(toIndex(1), 1, "configuration", encodeConfiguration(configuration));
  const clear = /deploy a newer version/;

  test("takes no entries", () => {
    const node = new Cluster({ size: 3 }).node(2);
    const append = between(1, 2)
      .in(1)
      .append({ entries: [entry] });
    expect(() => node.step(append)).toThrow(clear);
    expect(node.log).toEqual([]);
  });

  test("does not start", () => {
    const image = { ...imageOf([1]), log: [entry] };
    const setup = { id: 2, configuration: initialConfiguration(["weur"]), options: defaults, image };
    const around = { random: () => 0, clock: { now: 0 }, send: () => {} };
    expect(() => new TestNode({ ...setup, ...around })).toThrow(clear);
  });
});

import type { Members } from "../../../src/core/raft/configuration.ts";
import { type Configuration, membersOf, suffrageOf, votersOf } from "../../../src/core/raft/configuration.ts";
import {
  type ChangeRefusal,
  type ConfigurationChange,
  nextConfiguration,
} from "../../../src/core/raft/membership.ts";
import type { Leader, State } from "../../../src/core/raft/state.ts";
import { type Index, toIndex } from "../../../src/core/raft/types.ts";
import type { Answer } from "../../../src/protocol/transport/requests.ts";
import type { PeerStatus } from "../../../src/protocol/transport/status.ts";

/** A configuration and where it stands. */
export interface Indexed {
  readonly configuration: Configuration;
  readonly configurationIndex: Index;
}

/** Changes of members, without consensus: the refusals are the real ones, and what is taken is committed. */
export class FakeMembership {
  /** Learners catch up at once, and a joint configuration is left. */
  isQuick = true;
  /** What the leader refuses changes for, one a change; null takes one. */
  readonly refusals: (ChangeRefusal | null)[] = [];

  /** What the leader answers, and what is in force when all that follows by itself has happened. */
  change(before: Indexed, change: ConfigurationChange): { readonly answer: Answer; readonly after: Indexed } {
    const next = this.refusals.shift() ?? refusalOrNext(before, change);
    if (typeof next === "string")
      return { answer: { kind: "members-refused", reason: next, ...before }, after: before };
    const begun = indexedAfter(before, next);
    const after = this.isQuick ? indexedAfter(begun, finished(next)) : begun;
    return { answer: { kind: "members", ...begun }, after };
  }
}

function refusalOrNext({ configuration, configurationIndex }: Indexed, change: ConfigurationChange) {
  const state = { configuration, configurationIndex, commitIndex: configurationIndex };
  const leader = { termStart: toIndex(0), peers: new Map() };
  const options = { electionTimeoutMs: 1_000 };
  return nextConfiguration({ ...state, options } as unknown as State, leader as unknown as Leader, change, 0);
}

const indexedAfter = ({ configurationIndex }: Indexed, configuration: Configuration): Indexed => ({
  configuration,
  configurationIndex: toIndex(configurationIndex + 10),
});

function finished({ voters, learners, leaving, ...rest }: Configuration): Configuration {
  const staying = voters.filter((id) => !leaving.includes(id));
  return { ...rest, voters: [...staying, ...learners], outgoing: [], learners: [], leaving: [] };
}

/** What a node tells of the members. */
export function membersOfIndexed({ configuration, configurationIndex }: Indexed): Members {
  const ids = votersOf(configuration);
  const members = ids.map((id) => ({ id, region: configuration.regions[id] ?? "" }));
  return { members, configurationIndex };
}

/** Its members as a leader sees them: learners have half of what there is. */
export function peersOf(
  configuration: Configuration,
  leader: number,
  lastIndex: number,
): readonly PeerStatus[] {
  return membersOf(configuration).map((id) => {
    const suffrage = suffrageOf(configuration, id);
    const matchIndex = toIndex(suffrage === "learner" ? Math.floor(lastIndex / 2) : lastIndex);
    const lag = lastIndex - matchIndex;
    const silentMs = id === leader ? null : 5;
    const region = configuration.regions[id] ?? "";
    const mode = id === leader ? null : "replicate";
    const appendShare = id === leader ? 1 : 0;
    return { id, region, suffrage, matchIndex, lag, caughtUp: lag === 0, silentMs, mode, appendShare };
  });
}

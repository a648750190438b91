import type { Message } from "../../../../src/raft/messages.ts";
import type { NodeId, Term } from "../../../../src/raft/types.ts";
import { Cluster, defaults } from "../../../support/raft/cluster.ts";
import type { TestNode } from "../../../support/raft/node.ts";
import { formatMessage, formatNode } from "./format.ts";

/** The cluster that the first commands of a transcript describe, and messages that it keeps for later. */
export class Stage {
  readonly setup = {
    size: 0,
    voters: 0,
    logs: {} as Record<NodeId, readonly Term[]>,
    currentTerms: {} as Record<NodeId, Term>,
    votes: {} as Record<NodeId, NodeId>,
    options: { ...defaults },
  };
  readonly kept = new Map<string, readonly Message[]>();
  /** The output of the last command itself. Changes of nodes are reported elsewhere. */
  said: readonly string[] = [];
  #cluster: Cluster | null = null;

  get isOpen(): boolean {
    return this.#cluster !== null;
  }

  /** From now on the nodes run, and their state can't be set any more. */
  get cluster(): Cluster {
    this.#cluster ??= new Cluster(this.setup);
    return this.#cluster;
  }

  /** Runs a command by its words. Throws if they are invalid. */
  run([name = "", ...words]: readonly string[]): void {
    demand(!(isSetup(name) && this.isOpen), "the nodes run already");
    const command = setupCommands[name] ?? nodeCommands[name] ?? networkCommands[name];
    demand(command !== undefined, "there is no such command");
    this.said = [];
    command(this, words);
  }
}

export const isSetup = (name: string): boolean => name in setupCommands;

type Command = (stage: Stage, words: readonly string[]) => void;

/** Commands for the state of the nodes before they run. */
const setupCommands: Readonly<Record<string, Command>> = {
  nodes({ setup }, [size, word, voters, ...rest]) {
    demand(rest.length === 0 && (word === undefined || word === "voters"), "nodes SIZE [voters COUNT]");
    setup.size = number(size);
    setup.voters = number(word === undefined ? size : voters);
  },
  log({ setup }, [id, ...terms]) {
    setup.logs[number(id)] = terms.map(number);
  },
  term: withWords(2, ({ setup }, [id, term]) => {
    setup.currentTerms[number(id)] = number(term);
  }),
  vote: withWords(2, ({ setup }, [id, candidate]) => {
    setup.votes[number(id)] = number(candidate);
  }),
  "append-bytes": withWords(1, ({ setup }, [max]) => {
    setup.options.appendBytesMax = number(max);
  }),
};

/** Commands for one node. Time passes in the first two. */
const nodeCommands: Readonly<Record<string, Command>> = {
  campaign: atNode(0, ({ id }, { cluster }) => cluster.campaign(id)),
  heartbeat: atNode(0, (node, { cluster }) => {
    cluster.clock.now += cluster.options.heartbeatMs;
    node.wake();
  }),
  alarm: atNode(0, (node) => node.wake()),
  crash: atNode(0, (node) => node.crash()),
  restart: atNode(0, (node) => node.restart()),
  hold: atNode(0, (node) => {
    node.holdWrites = true;
  }),
  sync: atNode(0, (node) => {
    node.holdWrites = false;
    node.sync();
  }),
  propose: atNode("any", (node, stage, words) => {
    demand(words.length > 0, "nothing is proposed");
    stage.said = node.propose(...words).flatMap(tellRefusal);
  }),
  read: atNode(0, (node, stage) => {
    const context = node.read();
    stage.said = typeof context === "string" ? tellRefusal(context) : [`read ${context} begins`];
  }),
  compact: atNode(1, (node, _, [to]) => node.compact(number(to))),
  transfer: atNode(1, (node, stage, [to]) => {
    stage.said = [node.transfer(number(to))];
  }),
  change: atNode("any", (node, stage, words) => {
    const ids = (sign: string): number[] =>
      words.filter((word) => word.startsWith(sign)).map((word) => number(word.slice(1)));
    const [add, remove] = [ids("+"), ids("-")];
    demand(add.length + remove.length === words.length, "members are changed by +NODE and -NODE");
    stage.said = tellRefusal(node.change({ add, remove }));
  }),
};

/** Commands for the network and for time. */
const networkCommands: Readonly<Record<string, Command>> = {
  deliver: ({ cluster }, words) => cluster.deliver(...matching(cluster, words)),
  lose: ({ cluster }, words) => cluster.lose(...matching(cluster, words)),
  keep({ cluster, kept }, [name = "", ...words]) {
    demand(/^[a-z]+$/.test(name), "kept messages need a name in lower-case letters");
    const messages = matching(cluster, words);
    cluster.lose(...messages);
    kept.set(name, messages);
  },
  bring: withWords(1, ({ cluster, kept }, [name = ""]) => {
    const messages = kept.get(name);
    demand(messages !== undefined, "nothing is kept by that name");
    cluster.deliver(...messages);
  }),
  run: withWords(0, ({ cluster }) => cluster.run()),
  wait: withWords(1, ({ cluster }, [ms]) => {
    cluster.clock.now += number(ms);
  }),
  partition({ cluster }, words) {
    const groups = words.join(" ").split("|");
    cluster.partition(...groups.map((group) => group.trim().split(" ").map(number)));
  },
  heal: withWords(0, ({ cluster }) => cluster.heal()),
  state: withWords(0, (stage) => {
    const { nodes, pool } = stage.cluster;
    stage.said = [...nodes.map(formatNode), ...pool.map((message) => `in flight: ${formatMessage(message)}`)];
  }),
};

/** A command that throws unless it gets `count` words. */
function withWords(count: number | "any", command: Command): Command {
  return (stage, words) => {
    demand(
      count === "any" || words.length === count,
      `${count} words wanted after the command, not ${words.length}`,
    );
    command(stage, words);
  };
}

/** A command whose first word names a node. `count` more words follow. */
function atNode(
  count: number | "any",
  run: (node: TestNode, stage: Stage, words: readonly string[]) => void,
): Command {
  return (stage, [id, ...words]) => {
    const node = stage.cluster.node(number(id));
    withWords(count, () => run(node, stage, words))(stage, words);
  };
}

const tellRefusal = (result: object | string): readonly string[] =>
  typeof result === "string" ? [`refused: ${result}`] : [];

const types: readonly Message["type"][] = [
  ...(["PreVote", "PreVoteResponse", "RequestVote", "RequestVoteResponse"] as const),
  ...(["AppendEntries", "AppendEntriesAccepted", "AppendEntriesRejected", "TimeoutNow"] as const),
  ...(["InstallSnapshot", "SnapshotProgress", "Removed"] as const),
];

/** Selects messages in flight by `1->2`, by type, by `@7`, or all without words. There must be some. */
function matching(cluster: Cluster, words: readonly string[]): readonly Message[] {
  const found = words.reduce((messages, word) => messages.filter(selectorOf(word)), [...cluster.pool]);
  demand(found.length > 0, "no such message is in flight");
  return found;
}

function selectorOf(word: string): (message: Message) => boolean {
  if (types.some((type) => type === word)) return ({ type }) => type === word;
  const place = /^@(\d+)$/.exec(word);
  if (place !== null) return (message) => "prevIndex" in message && message.prevIndex === Number(place[1]);
  const link = /^(\d*)->(\d*)$/.exec(word);
  demand(link !== null, `${word} is neither a link, nor a type of message, nor the index before one`);
  const [, from, to] = link;
  return (message) =>
    (from === "" || message.from === Number(from)) && (to === "" || message.to === Number(to));
}

function number(word: string | undefined): number {
  demand(word !== undefined && /^\d+$/.test(word), `${word ?? "nothing"} is not a number`);
  return Number(word);
}

/** Throws `why`. */
function demand(condition: boolean, why: string): asserts condition {
  if (!condition) throw new Error(why);
}

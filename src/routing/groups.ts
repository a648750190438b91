import { Problem } from "../http/problem.ts";
import { ALIASES_LOG, systemLogs } from "../log/limits.ts";
import { isRefused, type Outcome, type OutcomeOf, type Refusal } from "../log/outcome.ts";
import { encodeAlias, firstSlotOf, groupsMax, slotOf, slotOfLife } from "../log/slot.ts";
import { createCommand } from "../log/state.ts";
import type { Command } from "../log/types.ts";
import { type NodeId, toIndex } from "../raft/types.ts";
import type { ResultOf } from "../transport/answers.ts";
import type { Moved, Query, QueryAnswer, QueryRequest, QueryResult } from "../transport/protocol.ts";
import type { Cluster } from "./cluster.ts";
import type { Router } from "./router.ts";
import type { Roster } from "./targets.ts";
import type { Call } from "./world.ts";

/** A query about one log. */
export type LogQuery = Extract<Query, { readonly name: string }>;

/** The answer of the log's own group, with that group and the node that gave it. */
export interface Found<Q extends LogQuery> extends QueryAnswer<Exclude<ResultOf<Q>, Moved>>, Holder {
  readonly node: NodeId;
}

/** Where the logs of a name are, as far as this isolate knows. */
export interface Holder {
  readonly group: Cluster;
  /** The slot that an alias has named. Null: the name's own slot counts. */
  readonly alias: number | null;
}

/** The most aliases that are remembered. If there are more, all are forgotten. */
const aliasesMax = 10_000;

/**
 * Sends the requests about a log to the Raft group that holds it (decision 24). That is the group with the slot of the log's name,
 * unless that group has an alias for the name. What this class remembers only saves calls: a node refuses the logs of other groups.
 */
export class Groups {
  readonly #router: Router;
  readonly #roster: Roster;
  /** The slots of aliases, by the names of cluster and log. After a split an alias may lead to another one, but never nowhere. */
  readonly #aliases = new Map<string, number>();

  constructor(router: Router, roster: Roster) {
    this.#router = router;
    this.#roster = roster;
  }

  /** The holder of a name. Aliases can be forgotten at any `await`, so this is only a hint. A system log is in the given group. */
  holder(cluster: Cluster, name: string): Holder {
    const groups = this.#roster.groups(cluster);
    if (groups === null || groups.length === 1 || systemLogs.includes(name))
      return { group: cluster, alias: null };
    const alias = this.#aliases.get(keyOf(groups, name)) ?? null;
    return { group: groupAt(groups, alias ?? slotOf(name)), alias };
  }

  /** Notes an alias that a group has reported. */
  learn(cluster: Cluster, name: string, slot: number): void {
    if (this.#aliases.size >= aliasesMax) this.#aliases.clear();
    this.#aliases.set(keyOf(this.#roster.groups(cluster) ?? [], name), slot);
  }

  /** Sends a command to the leader of its log's group. A new fork is made in the group of its source. Throws as `Router.command`. */
  async command<C extends Command>(call: Call, cluster: Cluster, command: C): Promise<OutcomeOf<C>> {
    const send = () =>
      this.#follow(call, cluster, command.name, (at, { group }) => this.#router.command(at, group, command));
    const source = sourceOf(command);
    if (source === undefined) return send();
    // A fork always asks the group of its name, so that it writes an alias again that a forced recovery has lost.
    this.#aliases.delete(keyOf(this.#roster.groups(cluster) ?? [], command.name));
    let outcome = await send();
    // If the groups are still the same after an attempt, no split has come between the name and its source.
    for (let known = 1; refusalIn(outcome)?.reason === "source-not-found"; outcome = await send()) {
      const { length } = this.#roster.groups(cluster) ?? [];
      if (length <= known) break;
      known = length;
      const refusal = await this.#joinSource(call, cluster, command.name, source);
      if (refusal !== null) return { kind: "refused", refusal };
    }
    return outcome;
  }

  /** Asks a node of the log's group. `build` makes the request of each attempt. Throws as `Router.query`. */
  async query<Q extends LogQuery>(
    call: Call,
    cluster: Cluster,
    name: string,
    build: () => QueryRequest<Q>,
  ): Promise<Found<Q>> {
    const ask = (request: () => QueryRequest<Q>) =>
      this.#follow(call, cluster, name, async (at, holder) => ({
        ...(await this.#router.query(at, holder.group, request)),
        ...holder,
      }));
    const answer = await ask(build);
    const { kind }: QueryResult = answer.result;
    if (kind !== "log-not-found" || !this.#mayLackAlias(cluster, build())) return answer as Found<Q>;
    return (await ask(() => ({ ...build(), consistency: "linearizable" }))) as Found<Q>;
  }

  /** Whether a node may not know an alias that the reader has made. The reader's `minIndex` is then from the fork's group. */
  #mayLackAlias(cluster: Cluster, { consistency, minIndex }: QueryRequest): boolean {
    return consistency === "local" && minIndex > 0 && this.#roster.hasSeveral(cluster);
  }

  /** Sends a request to the holder of a name, and follows its alias. */
  async #follow<A extends Outcome | QueryAnswer>(
    call: Call,
    cluster: Cluster,
    name: string,
    send: (call: Call, holder: Holder) => Promise<A>,
  ): Promise<A> {
    for (let aliases = 0; ; ) {
      const { group, alias } = this.holder(cluster, name);
      try {
        const answer = await send(
          alias === null ? call : { ...call, carried: { ...call.carried, slot: alias } },
          { group, alias },
        );
        const slot = aliasIn(answer);
        if (slot === null) return answer;
        if (++aliases > groupsMax) throw new Error(`the aliases of ${name} lead in a circle`);
        this.learn(cluster, name, slot);
      } catch (error) {
        // The group that refused has named its splits. A new isolate also learns so how many groups there are.
        const known = this.holder(cluster, name);
        if (!isMoved(error) || (known.group.name === group.name && known.alias === alias)) throw error;
      }
    }
  }

  /** Makes `name` belong to the group of the log `source`, with an alias if it needs one. Null: it belongs there now. */
  async #joinSource(call: Call, cluster: Cluster, name: string, source: string): Promise<Refusal | null> {
    const query = { kind: "describe", name: source } as const;
    const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
    const { result } = await this.query(call, cluster, source, () => request);
    if (result.kind !== "description")
      return { reason: result.kind === "log-gone" ? "source-gone" : "source-not-found" };
    const slot = slotOfLife(result);
    const groupOf = (at: number): Cluster => groupAt(this.#roster.groups(cluster) ?? [], at);
    const isJoined = (): boolean => this.holder(cluster, name).group === groupOf(slot);
    if (isJoined()) return null;
    const home = groupOf(slotOf(name));
    // A name whose alias leads away never comes back.
    if (home === groupOf(slot)) return { reason: "name-taken" };
    // The log of the aliases counts towards no tenant's limits, and its creation overtakes no command.
    await this.#router.command({ ...call, carried: {}, beganAt: null }, home, createCommand(ALIASES_LOG));
    const alias = {
      kind: "document",
      name: ALIASES_LOG,
      key: name,
      value: encodeAlias(slot),
      expectedVersion: null,
    } as const;
    const refusal = await this.#router.command(call, home, alias).then(refusalIn, (error: unknown) => {
      // A split has moved the name. The next attempt asks its new group.
      if (isMoved(error)) return undefined;
      throw error;
    });
    if (refusal === undefined) return null;
    if (refusal !== null && refusal.reason !== "moved") return refusal;
    this.learn(cluster, name, refusal?.slot ?? slot);
    return isJoined() ? null : { reason: "name-taken" };
  }
}

const keyOf = ([first]: readonly Cluster[], name: string): string => `${first?.name} ${name}`;

/** The group that has a slot. */
function groupAt(groups: readonly Cluster[], slot: number): Cluster {
  const group = groups.findLast(({ name }) => firstSlotOf(name) <= slot);
  if (group === undefined) throw new Error(`no group has the slot ${slot}`);
  return group;
}

const isMoved = (error: unknown): boolean => error instanceof Problem && error.kind === "moved";

const refusalIn = (outcome: Outcome): Refusal | null => (isRefused(outcome) ? outcome.refusal : null);

/** The slot of an alias, if the answer names one. */
function aliasIn(answer: Outcome | QueryAnswer): number | null {
  if (answer.kind === "result") return answer.result.kind === "moved" ? answer.result.slot : null;
  const refusal = refusalIn(answer);
  return refusal?.reason === "moved" ? refusal.slot : null;
}

/** The name of the source, if the command begins a fork. */
function sourceOf(command: Command): string | undefined {
  if (command.kind === "create") return command.fork?.sourceName;
  return command.kind === "restore" && command.step.kind === "begin"
    ? command.step.fork?.sourceName
    : undefined;
}

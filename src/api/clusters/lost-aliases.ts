import { Problem } from "../../http/problem.ts";
import { ALIASES_LOG, systemLogs } from "../../log/limits.ts";
import { aliasCommand, clusterNameOf, groupNameAt, slotOf, slotOfLife } from "../../log/slot.ts";
import { createCommand } from "../../log/state.ts";
import { failureProblem } from "../../routing/attempts.ts";
import type { Cluster } from "../../routing/cluster.ts";
import { groupAt } from "../../routing/groups.ts";
import { ask, askGroup, inEachGroup, leftMs, newest, type Visit } from "../../routing/visit.ts";
import type { Description, LogsQuery } from "../../transport/protocol.ts";

/** The longest time for one call, ms. The other group may have lost its majority too, and the operator waits for an answer. */
const callMs = 3_000;

/** The most logs in one call, and the most calls of one search. A Worker may make only 1,000 calls. */
const [logsMax, pagesMax] = [200, 100];

/**
 * A *guest* is a log whose name belongs to another group, such as a fork. Only an alias in that group leads to it (decision 24), and
 * a forced recovery can lose aliases. This function finds the guests whose names belong to the visit's group. Call it before the
 * recovery: afterwards a writer could take such a name during the search. It takes at most half of the time. `givenUp` names a
 * group whose slots the visit's group will take back.
 */
export async function guestsElsewhere(at: Visit, givenUp?: string): Promise<readonly Description[]> {
  const early = within(at, leftMs(at) / 2);
  const pages = { left: pagesMax };
  const isOwn = ({ name }: Cluster): boolean => name === at.cluster.name || name === givenUp;
  const found = await inEachGroup(early, async (group) =>
    isOwn(group.cluster) ? [] : guestsIn(group, pages),
  );
  return found.flat().filter((guest) => isOwn(homeOf(at, guest)));
}

/**
 * Writes the aliases that are missing after a group's forced recovery. `elsewhere` comes from `guestsElsewhere`. The group's own
 * guests follow, because another group may have been recovered while this one could not answer. A failure is only logged, because
 * the recovery has happened.
 */
export async function restoreAliases(recovered: Visit, elsewhere: readonly Description[]): Promise<void> {
  if (!recovered.api.roster.hasSeveral(recovered.cluster)) return;
  await writeAliases(recovered, elsewhere);
  await writeAliases(recovered, await guestsIn(recovered, { left: pagesMax }));
}

/**
 * Writes the aliases of a new group into the old one, before the new group is given up. Afterwards a writer could take such a name
 * first. The forks may live in third groups, which have lost nothing. `old` is the visit to the old group, and `from` the new group's
 * first slot. Throws as `Router.toLeader` if not even the newest aliases can be written, but never `moved`.
 */
export async function takeAliasesBack(old: Visit, from: number): Promise<void> {
  // The answer names the groups to search. A split in doubt does not hold up a query about a system log.
  await ask(old, { kind: "describe", name: ALIASES_LOG }, newest);
  const guests = await guestsElsewhere(old, groupNameAt(clusterNameOf(old.cluster.name), from));
  const lost = newestFirst(guests.filter(({ name }) => slotOf(name) >= from));
  try {
    await send(old, lost.slice(0, logsMax));
    await send(within(old, leftMs(old) / 2), lost.slice(logsMax)).catch((error) =>
      reportLack(old.cluster, error),
    );
  } catch (error) {
    // The group has no such open split, so it refuses the cancellation too.
    if (!(error instanceof Problem) || error.kind !== "moved") throw error;
  }
}

/** The guests of the visit's group, as far as it names them in time. */
async function guestsIn(group: Visit, pages: { left: number }): Promise<readonly Description[]> {
  const query = { kind: "logs", prefix: "", contains: "", forksOf: null, onlyGuests: true } as const;
  const guests: Description[] = [];
  try {
    let after: string | null = null;
    do {
      if (pages.left <= 0) throw new Problem("too-large", "There are too many logs for one request.");
      pages.left -= 1;
      const page: LogsQuery = { ...query, after, limit: logsMax };
      const { result } = await askGroup(within(group, callMs), page, newest);
      guests.push(...result.logs.filter(({ name }) => !systemLogs.includes(name)));
      after = result.next;
    } while (after !== null);
  } catch (error) {
    report(`the names of forks in ${group.cluster.name} may not lead to them`, error);
  }
  return guests;
}

/** The newest aliases go first, because the newest entries get lost. */
const newestFirst = (guests: readonly Description[]): readonly Description[] =>
  guests.toSorted((a, b) => b.state.createdAt - a.state.createdAt);

/** Sends each alias to the group of its name. */
async function writeAliases(at: Visit, guests: readonly Description[]): Promise<void> {
  const write = async ([home, own]: [Cluster, readonly Description[]]): Promise<void> => {
    try {
      await send({ ...at, cluster: home }, own);
    } catch (error) {
      // The group has named a split.
      if (own.some((guest) => homeOf(at, guest).name !== home.name)) return writeAliases(at, own);
      reportLack(home, error);
    }
  };
  await Promise.all([...Map.groupBy(newestFirst(guests), (guest) => homeOf(at, guest))].map(write));
}

/** Proposes aliases. The leader refuses each name that has an alias or a log already, and writes nothing for it. */
async function send(home: Visit, guests: readonly Description[]): Promise<void> {
  const aliases = guests.map((guest) => aliasCommand(guest.name, slotOfLife(guest)));
  for (let from = 0; from < aliases.length; from += logsMax) {
    const { api, call, cluster } = within(home, callMs);
    const commands = [createCommand(ALIASES_LOG), ...aliases.slice(from, from + logsMax)];
    const { answers } = await api.router.toLeader(call, cluster, {
      kind: "commands",
      commands,
      isRepair: true,
    });
    const failed = answers.find((answer) => answer.kind === "failure");
    if (failed !== undefined) throw failureProblem(failed.reason, cluster.name, failed.limit);
  }
}

/** The group to which the name of a log belongs. */
const homeOf = ({ api, cluster }: Visit, { name }: Description): Cluster =>
  groupAt(api.roster.groups(cluster) ?? [cluster], slotOf(name));

/** The same visit, with at most `ms` left. Its commands overtake no other command. */
function within(at: Visit, ms: number): Visit {
  const deadline = Math.min(at.call.deadline, at.api.world.now() + ms);
  return { ...at, call: { ...at.call, deadline, beganAt: null } };
}

const reportLack = ({ name }: Cluster, error: unknown): void =>
  report(`${name} may lack the aliases of forks in other groups`, error);

function report(harm: string, error: unknown): void {
  if (!(error instanceof Problem)) throw error;
  console.error(`${harm}:`, error);
}

import { setTimeout } from "node:timers/promises";
import type { Command } from "commander";
import type { Cluster, MembersChange } from "../../client/cluster.ts";
import type {
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  Region,
} from "../../client/cluster-status.ts";
import { healthOf, lacksMajority, toleranceText } from "../../wording/health.ts";
import { connect } from "../connect.ts";
import { Failure } from "../failure.ts";
import { whole } from "../options.ts";
import { answer, confirmByName, regionHelp, regions, say, warnOfRegions } from "../output.ts";

/** The pause between two requests for the status while the members change, ms. */
const pollMs = 500;

/** `timberline members`: the nodes of a cluster, while it serves. */
export function membersCommand(program: Command): void {
  const members = program
    .command("members")
    .description("Add, remove and replace nodes while the cluster serves.");
  members
    .command("add")
    .description("Add nodes. They receive the log, and count once they have all of it.")
    .argument("<regions...>", "where they live", regions)
    .addHelpText("after", regionHelp)
    .action((added: readonly Region[], _: object, command: Command) =>
      change(command, () => ({ add: added.map((region) => ({ region })) })),
    );
  members
    .command("remove")
    .description("Remove nodes, whether they work or are lost.")
    .argument("<nodes...>", "their numbers", nodes)
    .action((removed: readonly number[], _: object, command: Command) =>
      change(command, () => ({ remove: removed })),
    );
  members
    .command("replace")
    .description("Replace a node by a new one, whether it works or is lost.")
    .argument("<node>", "its number", whole(1))
    .argument("[region]", "where the new one lives; without it where the old one did", regions)
    .addHelpText("after", regionHelp)
    .action((node: number, places: readonly Region[] | undefined, _: object, command: Command) =>
      change(command, (status) => ({
        add: [{ region: places?.[0] ?? regionOf(status, node) }],
        remove: [node],
      })),
    );
}

/** Changes the members, based on the current status, and waits until the change is complete. */
async function change(command: Command, changeOf: (status: ClusterStatus) => MembersChange): Promise<void> {
  const cluster = connect(command).timberline.cluster();
  const status = await cluster.status();
  if (status.accountLimit !== undefined) throw new Failure(healthOf(status).text);
  if (status.configuration === null) throw new Failure("No node answers. `timberline status` shows more.");
  // With this condition the request can be repeated after a lost answer, and the members change only once.
  const expectedIndex = status.configuration.index;
  const wanted = changeOf(status);
  warnOfRegions(wanted.add?.map(({ region }) => region) ?? []);
  const { configuration, added } = await cluster.changeMembers({ ...wanted, expectedIndex });
  const final = configuration.state === "stable" ? configuration : await untilStable(cluster, added);
  const voters = (await cluster.status()).members.filter(({ id }) => final.voters.includes(id));
  const text = `The voters are ${final.voters.join(", ")} now; ${toleranceText(voters)}.`;
  await answer(command, { configuration: final, added }, () => text);
}

/** Waits for the end of a change. The change goes on even if this program ends. */
async function untilStable(cluster: Cluster, added: readonly number[]): Promise<ClusterConfiguration> {
  const verb = added.length === 1 ? "receives" : "receive";
  const news = added.length === 0 ? "" : ` ${added.map((id) => `Node ${id}`).join(" and ")} ${verb} the log.`;
  say(`The change has begun, and ends by itself: you may interrupt this.${news}`);
  for (;;) {
    const status = await cluster.status();
    if (status.configuration?.state === "stable") return status.configuration;
    // The limit may last for hours, and each poll uses up more of the account's requests.
    if (status.accountLimit !== undefined) throw new Failure(healthOf(status).text);
    await setTimeout(pollMs);
  }
}

function nodes(text: string, others: readonly number[] = []): readonly number[] {
  return [...others, whole(1)(text)];
}

function regionOf({ members }: ClusterStatus, node: number): Region {
  const member = members.find(({ id }) => id === node);
  if (member !== undefined) return member.region as Region;
  throw new Failure(`There is no node ${node}. The nodes are ${members.map(({ id }) => id).join(", ")}.`);
}

/** `timberline transfer`: another node becomes the leader. */
export function transferCommand(program: Command): void {
  program
    .command("transfer")
    .description("Make another node the leader. Nothing is lost; appends wait for a moment.")
    .argument("<node>", "its number, as `timberline status` shows it", whole(1))
    .action(async (node: number, _: object, command: Command) => {
      const cluster = connect(command).timberline.cluster();
      // Appends wait during a transfer, so don't try one that must fail. The token may not be allowed to read the status.
      const status = await cluster.status().catch(() => null);
      if (status?.members.some(({ id, state }) => id === node && state !== "started"))
        throw new Failure(`Node ${node} is down, so it can't lead. \`timberline status\` shows more.`);
      const leadership = await cluster.transfer(node);
      await answer(command, leadership, ({ leader, term }) => `Node ${leader} leads now, in term ${term}.`);
    });
}

const explanation = `
Only when most nodes are lost for good. If they may come back, wait for them: then nothing is lost.

One node that is left goes on alone. All records that it does not have are lost, also acknowledged
ones. The other nodes are given up. If they come back, they stop for good as soon as they reach this
one, and what they acknowledge until then is lost. Add new nodes at once afterwards. See "When a
majority is lost" in docs/guides/incidents.md.`;

/** `timberline recover`: the last way out of a lost majority. */
export function recoverCommand(program: Command): void {
  program
    .command("recover")
    .description("Let one node go on alone after most others were lost for good. Loses data.")
    .argument("[node]", "the survivor; without it the one with the newest log", whole(1))
    .option("--confirm <CLUSTER>", "the cluster's name, instead of typing it")
    .addHelpText("after", explanation)
    .action(recover);
}

async function recover(
  node: number | undefined,
  { confirm }: { readonly confirm?: string },
  command: Command,
): Promise<void> {
  const cluster = connect(command).timberline.cluster();
  const status = await cluster.status();
  if (status.accountLimit !== undefined) throw new Failure(healthOf(status).text);
  if (!lacksMajority(status))
    throw new Failure(
      "A majority of the nodes answers, so nothing is to be recovered. `timberline status` shows more.",
    );
  const survivor = survivorOf(status, node);
  const lost = status.members.map(({ id }) => id).filter((id) => id !== survivor.id);
  say(`${explanation.trim()}\n`);
  say(
    `Node ${survivor.id} (${survivor.region}) would go on alone. Given up for good: nodes ${lost.join(", ")}.`,
  );
  await confirmByName(status.name, confirm);
  const recovered = await cluster.recover(survivor.id, { lost, acceptDataLoss: true });
  const text = `Node ${survivor.id} goes on alone, and no node may fail. Add others now: \`timberline members add REGION REGION\`.`;
  await answer(command, recovered, () => text);
}

/** The chosen node, or else the node with the newest log: the highest last term, and then the most entries. */
function survivorOf({ members }: ClusterStatus, node: number | undefined): ClusterMember {
  const left = members.filter(({ state }) => state === "started");
  const [newest] = left.toSorted(
    (a, b) => (b.lastTerm ?? 0) - (a.lastTerm ?? 0) || (b.lastIndex ?? 0) - (a.lastIndex ?? 0),
  );
  const survivor = node === undefined ? newest : left.find(({ id }) => id === node);
  if (survivor !== undefined) return survivor;
  throw new Failure(node === undefined ? "No node answers." : `Node ${node} does not answer.`);
}

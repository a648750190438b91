import { formatCount } from "../../../wording/text.ts";
import { argument, command, option } from "../command.ts";
import { connect } from "../connect.ts";
import { CliError, exitCodes } from "../failure.ts";
import { confirmByName, printOutput, say } from "../output.ts";

export const purge = command({
  about: "Erase a cluster that this Worker served under an earlier name, and its archive.",
  notes:
    "This can't be undone, but backups are kept. You can't purge the current TIMBERLINE_CLUSTER.\n" +
    "If the command fails, run it again. Do not reuse the name.",
  example: "main",
  takes: {
    name: argument("<old-name>", "the previous value of TIMBERLINE_CLUSTER"),
    confirm: option("--confirm <NAME>", "repeat the old name to skip the prompt"),
  },
  async run({ name, confirm }) {
    const cluster = connect().timberline.cluster();
    say(`This erases the cluster ${name} with all its logs and its archive, for good. Backups are kept.`);
    await confirmByName(name, confirm);
    const purged = await cluster.purge(name);
    if (purged.nodes + purged.segments === 0)
      throw new CliError(
        `Nothing was left to erase: there is no cluster ${name}, or an earlier attempt has purged it.`,
        exitCodes.refused,
      );
    await printOutput(
      purged,
      ({ shards, nodes, segments }) =>
        `Erased ${name}: ${formatCount(nodes, "node")} in ${formatCount(shards.length, "shard")}, and ` +
        `${formatCount(segments, "segment")} of the archive.`,
    );
  },
});

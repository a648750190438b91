import { count } from "../../../client/wording/text.ts";
import { argument, command, option } from "../command.ts";
import { connect } from "../connect.ts";
import { confirmByName, printOutput, say } from "../output.ts";

export const purge = command({
  about: "Erase a cluster that this Worker served under an earlier name, and its archive.",
  notes:
    "That can't be undone. Backups stay, and the cluster that the variable TIMBERLINE_CLUSTER names is refused. After a failure, run it again. Do not use the name again.",
  example: "main",
  takes: {
    name: argument("<old-name>", "what the variable TIMBERLINE_CLUSTER was before"),
    confirm: option("--confirm <NAME>", "the old name again, instead of typing it"),
  },
  async run({ name, confirm }) {
    const cluster = connect().timberline.cluster();
    say(`This erases the cluster ${name} with all its logs and its archive, for good. Backups stay.`);
    await confirmByName(name, confirm);
    await printOutput(await cluster.purge(name), ({ shards, nodes, segments }) =>
      nodes + segments === 0
        ? `Nothing was erased: there is no cluster ${name}, or it was purged before.`
        : `Erased ${name}: ${count(nodes, "node")} in ${count(shards.length, "shard")}, and ${count(segments, "segment")} of the archive.`,
    );
  },
});

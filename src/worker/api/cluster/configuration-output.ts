import * as z from "../../../protocol/http/zod.ts";
import { type Configuration, type Identity, isJoint, isMember } from "../../../raft/configuration.ts";

const ids = z.array(z.int());

export const configurationExample = {
  index: 0,
  state: "stable",
  format: 1,
  voters: [1, 2, 3],
  outgoing: [],
  learners: [],
  leaving: [],
  fault_tolerance: 1,
};

/** The members of a shard, as its Raft log names them. */
export const configurationOutput = z
  .object({
    index: z
      .int()
      .describe("The index of the configuration's entry. Pass it as `expected_index` in the next change."),
    state: z
      .enum(["stable", "learning", "joint"])
      .describe(
        "`stable`: no change is in progress; `learning`: new members receive the log; `joint`: the " +
          "old and the new voters decide together.",
      ),
    format: z
      .int()
      .describe("The format in use. A version that only understands older ones can't run this shard."),
    voters: ids.describe("Voters elect the leader and commit entries. While `joint`, the new voters."),
    outgoing: ids.describe("While `joint`: the old voters. A majority of them is needed too."),
    learners: ids.describe("Learners are promoted to voters automatically, once all of them have caught up."),
    leaving: ids.describe("Voters that leave when the learners become voters."),
    fault_tolerance: z
      .int()
      .describe(
        "How many voters may fail while the others continue to serve. An even number adds nothing: " +
          "four voters tolerate one failure, just like three.",
      ),
    last_replacement: z
      .object({
        node: z.int().describe("The faulty member."),
        fault: z.enum(["damaged", "storage-lost"]).describe("The fault that the member reported."),
        by: z.int().describe("The new node, in the same region."),
        state: z.enum(["running", "done", "failed"]).describe("After `failed`, the leader tries again."),
        at: z.int().describe("When the replacement began, in ms since the epoch."),
      })
      .optional()
      .describe("The last automatic replacement of a member, if there has been one."),
  })
  .meta({ ...z.openApiName("Configuration"), example: configurationExample });

type ConfigurationOutput = z.infer<typeof configurationOutput>;

type Indexed = Pick<Identity, "configuration" | "configurationIndex">;

export function toConfigurationOutput(indexed: Indexed): ConfigurationOutput {
  const { configuration, configurationIndex: index } = indexed;
  const { voters, outgoing, learners, leaving } = configuration;
  return {
    index,
    state: isJoint(configuration) ? "joint" : learners.length > 0 ? "learning" : "stable",
    format: configuration.format,
    voters: [...voters],
    outgoing: [...outgoing],
    learners: [...learners],
    leaving: [...leaving],
    fault_tolerance: Math.floor((voters.length - 1) / 2),
    ...replacementIn(configuration),
  };
}

function replacementIn(configuration: Configuration): Pick<ConfigurationOutput, "last_replacement"> {
  if (configuration.replacement === undefined) return {};
  const { member: node, fault, by, timestamp: at } = configuration.replacement;
  const state = !isMember(configuration, node) ? "done" : isMember(configuration, by) ? "running" : "failed";
  return { last_replacement: { node, fault, by, state, at } };
}

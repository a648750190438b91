import { narrowAnswer } from "../../../../../src/protocol/transport/answers.ts";
import type { ChangeRefusal } from "../../../../../src/raft/membership.ts";
import type { Harness } from "../harness.ts";

/**
 * Refuses the Worker's next requests about members, one for each reason. Null lets a request through. A
 * change takes two requests: the first only asks for the configuration.
 */
export function refuseChanges({ nodes }: Harness, ...reasons: (ChangeRefusal | null)[]): void {
  const ask = nodes.ask.bind(nodes);
  nodes.ask = async (to, request, options) => {
    const reason = request.kind === "members" && reasons.shift();
    const status = reason && (await nodes.status(to));
    if (!reason || !status) return ask(to, request, options);
    const { configuration, configurationIndex, identity } = status;
    const answer = narrowAnswer(request, {
      kind: "members-refused",
      reason,
      configuration,
      configurationIndex,
    });
    return { answer, members: null, shards: identity.shards };
  };
}

import { Problem } from "../http/problem.ts";
import type { CreateCommand, LogState } from "../log/types.ts";
import { ask, newest, type Visit } from "../routing/visit.ts";

/** Throws why a stream was not created. If one of other settings exists, the problem says which ones differ. */
export async function explainExisting(visit: Visit, command: CreateCommand, error: unknown): Promise<never> {
  if (!(error instanceof Problem) || error.kind !== "log-exists") throw error;
  // Without an answer, or if its name is only held by its forks, the problem stays as it is.
  const found = await ask(visit, { kind: "describe", name: command.name }, newest).catch(() => null);
  if (found === null || !("state" in found.result)) throw error;
  const differing = differences(command, found.result.state);
  const detail = `The stream ${command.name} exists with other settings: ${differing.join("; ")}.`;
  throw new Problem(error.kind, detail, error.options);
}

function differences({ settings, closed, fork }: CreateCommand, state: LogState): readonly string[] {
  const compared = [
    ["its type", state.contentType, settings.contentType],
    ["Stream-TTL", state.ttlSeconds, settings.ttlSeconds],
    ["Stream-Expires-At", timeOf(state.expiresAt), timeOf(settings.expiresAt)],
    ["Stream-Closed", state.closed, closed],
    ["Stream-Forked-From", state.fork?.sourceName ?? null, fork?.sourceName ?? null],
  ] as const;
  // What a fork does not ask for, it has from its source.
  const differing = compared.filter(([, has, asked]) => has !== asked && (fork === null || asked !== null));
  if (differing.length === 0) return ["it begins at another place of its source"];
  return differing.map(
    ([what, has, asked]) => `${what} is ${has ?? "not set"}, and ${asked ?? "none"} was asked for`,
  );
}

function timeOf(at: number | null): string | null {
  return at === null ? null : new Date(at).toISOString();
}

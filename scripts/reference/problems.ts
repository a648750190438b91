import { leavesOutcomeUnknown } from "../../src/client/failure.ts";
import {
  clusterProblems,
  isProblemName,
  logProblems,
  type ProblemDefinition,
  type ProblemName,
  problemTable,
  sessionProblems,
} from "../../src/protocol/http/problem-table.ts";
import { withLinks } from "./table.ts";

const chapters = { ...logProblems, ...clusterProblems, ...sessionProblems };

/** Every problem of the API, each with a heading, so that others can link to it. */
export function problems(): string {
  const names = Object.keys(problemTable).filter(isProblemName);
  return [
    chapter(
      "General errors",
      names.filter((name) => !(name in chapters)),
    ),
    chapter("Log, consumer and handler errors", Object.keys(logProblems)),
    chapter("Cluster errors", Object.keys(clusterProblems)),
    chapter("WebSocket errors", Object.keys(sessionProblems)),
  ].join("\n\n");
}

function chapter(title: string, names: readonly string[]): string {
  return [`## ${title}`, ...names.filter(isProblemName).map(section)].join("\n\n");
}

function section(name: ProblemName): string {
  const { status, title, description, retryAfterS }: ProblemDefinition = problemTable[name];
  const next = leavesOutcomeUnknown({ status, kind: name })
    ? ", may have happened"
    : retryAfterS
      ? ", try again"
      : "";
  return `### ${name}\n\n**${title}** (${status}${next}). ${withLinks(description)}`;
}

/** What the steps of a rehearsal share: the plan, the running trial, findings and external tools. */
import { type SpawnOptions, spawn } from "node:child_process";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { text } from "node:stream/consumers";
import { stripVTControlCharacters } from "node:util";
import type { Region } from "../../../client/cluster-status.ts";
import type { Timberline } from "../../../client/timberline.ts";
import { formatRounded, sanitizeText } from "../../../wording/text.ts";
import { manifest } from "../../local/manifest.ts";
import { resolveFrom } from "../../local/miniflare.ts";
import type { BilledWork } from "../cost.ts";

/** What a rehearsal will do. */
export interface RehearsalPlan {
  readonly regions: readonly Region[];
  /** How long writers and live readers run, in milliseconds. */
  readonly time: number;
  /** The maximum number of concurrent appends. */
  readonly writers: number;
  /** A pattern for the names of the public suite's tests. */
  readonly suite?: string;
}

/** The trial Worker, before it runs. */
export interface TrialWorker {
  readonly script: string;
  readonly vars: Readonly<Record<string, string>>;
  /** Its `TIMBERLINE_ADMIN_TOKEN`. */
  readonly token: string;
}

/** Where the trial Worker runs: at Cloudflare, or on this machine. */
export interface Deployment {
  /** The deployment's name in the report. */
  readonly title: string;
  /** Starts the Worker, and returns its address. */
  open(worker: TrialWorker, signal: AbortSignal): Promise<string>;
  /** Deploys the same Worker again, as a new version. */
  update(): Promise<void>;
  /**
   * What the platform has counted for the nodes so far. The nodes are known to have served at least
   * `requests`.
   */
  billed(requests: number, signal: AbortSignal): Promise<BilledWork>;
  /** What the platform has recorded about the Worker's requests so far. Throws if it has nothing. */
  processorUse(): Promise<ProcessorUse>;
  /** Removes everything that `open` created, even if `open` failed. Throws if something may be left. */
  close(): Promise<void>;
}

/** The processor time of a Worker's requests. */
export interface ProcessorUse {
  readonly requests: number;
  /** How many the platform has stopped at a limit. It may not say whether that was time or memory. */
  readonly exceeded: number;
  readonly medianMs: number;
  readonly p99Ms: number;
  readonly p999Ms: number;
}

/** A running trial cluster. */
export interface Trial extends RehearsalPlan {
  readonly url: string;
  readonly token: string;
  readonly client: Timberline;
  /** Aborts when the step must end. */
  readonly signal: AbortSignal;
}

/**
 * A line of the report. A speed without a goal is only `measured`. With `differs`, the platform does not
 * behave as our tests assume.
 */
export interface Finding {
  readonly what: string;
  readonly verdict: "measured" | "passed" | "missed" | "differs" | "failed" | "not run";
  readonly result: string;
}

export const measuredFinding = (what: string, result: string): Finding => ({
  what,
  verdict: "measured",
  result,
});

export const checkedFinding = (what: string, holds: boolean, result: string): Finding => ({
  what,
  verdict: holds ? "passed" : "failed",
  result,
});

export const notRunFinding = (what: string, result: string): Finding => ({
  what,
  verdict: "not run",
  result,
});

/** Judges a finding's time too. A failed check stays failed, however fast it was. */
export function judgeAgainstGoal(
  { what, verdict, result }: Finding,
  tookMs: number,
  goalMs: number,
): Finding {
  const speed = tookMs <= goalMs ? "passed" : "missed";
  return {
    what,
    verdict: verdict === "failed" ? verdict : speed,
    result: `${result}; the goal is ${formatRounded(goalMs)} ms`,
  };
}

/** A line each for failed checks, missed goals and wrong assumptions, if there are any. */
export function shortfalls(findings: readonly Finding[]): readonly string[] {
  const labels = {
    failed: "Failed",
    missed: "Missed its goal",
    differs: "The strict runtime is wrong about",
  };
  return Object.entries(labels).flatMap(([wanted, label]) => {
    const names = findings.filter(({ verdict }) => verdict === wanted).map(({ what }) => what);
    return names.length === 0 ? [] : [`${label}: ${names.join("; ")}.`];
  });
}

/** Strings to redact from the report, where the error messages of other programs might quote them. */
export class Secrets {
  readonly #texts = new Set<string>();

  keep(text: string): string {
    this.#texts.add(text);
    return text;
  }

  hide(text: string): string {
    return [...this.#texts].reduce((rest, secret) => rest.replaceAll(secret, "[hidden]"), text);
  }
}

/** The report as Markdown. */
export function reportText(title: string, findings: readonly Finding[]): string {
  const cell = (text: string): string => sanitizeText(text).replaceAll(/[|<]/g, "\\$&");
  return [
    `# A rehearsal of Timberline ${manifest().version}`,
    "",
    `${title}, ${new Date().toISOString()}, from Node ${process.versions.node} on ${process.platform}.`,
    "",
    ...shortfalls(findings).flatMap((line) => [line, ""]),
    "| what | verdict | result |",
    "|---|---|---|",
    ...findings.map(({ what, verdict, result }) => `| ${what} | ${verdict} | ${cell(result)} |`),
    "",
  ].join("\n");
}

/**
 * Finds a tool's `package.json` in the project or next to this package. Tools such as Wrangler are too large
 * to be dependencies of Timberline.
 */
export function findTool(name: string): string | null {
  const file = `${name}/package.json`;
  return resolveFrom(join(process.cwd(), "package.json"), file) ?? resolveFrom(import.meta.url, file);
}

/** Runs a tool's executable to completion. It avoids the shell, so that it works the same on Windows. */
export async function runExecutable(tool: string, args: readonly string[], options: SpawnOptions) {
  const { name, bin } = JSON.parse(readFileSync(tool, "utf8"));
  const child = spawn(process.execPath, [join(dirname(tool), bin[name]), ...args], {
    ...options,
    env: { ...options.env, NO_COLOR: "1", FORCE_COLOR: "0" },
    stdio: ["ignore", "pipe", "pipe"],
    windowsHide: true,
  });
  let failure = "";
  child.on("error", (error) => {
    failure = error.message;
  });
  const closed = new Promise((resolve) => child.on("close", resolve));
  const [stdout, stderr, code] = await Promise.all([text(child.stdout), text(child.stderr), closed]);
  return {
    isOk: code === 0 && failure === "",
    stdout,
    stderr: stripVTControlCharacters(stderr + failure).trim(),
  };
}

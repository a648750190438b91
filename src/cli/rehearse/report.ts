import { manifest } from "../../local/manifest.ts";
import { visible } from "../../wording/text.ts";

/** A line of the report. A speed is only `measured`: whether it is enough is for the reader to say. */
export interface Finding {
  readonly what: string;
  readonly verdict: "measured" | "passed" | "failed" | "not run";
  readonly result: string;
}

export const measured = (what: string, result: string): Finding => ({ what, verdict: "measured", result });

export const checked = (what: string, holds: boolean, result: string): Finding => ({
  what,
  verdict: holds ? "passed" : "failed",
  result,
});

export const notRun = (what: string, result: string): Finding => ({ what, verdict: "not run", result });

/** Texts that must not get into a report. The errors of other programs may quote them. */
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
  const cell = (text: string): string => visible(text).replaceAll(/[|<]/g, "\\$&");
  return [
    `# A rehearsal of Timberline ${manifest().version}`,
    "",
    `${title}, ${new Date().toISOString()}, from Node ${process.versions.node} on ${process.platform}.`,
    "",
    "| what | verdict | result |",
    "|---|---|---|",
    ...findings.map(({ what, verdict, result }) => `| ${what} | ${verdict} | ${cell(result)} |`),
    "",
  ].join("\n");
}

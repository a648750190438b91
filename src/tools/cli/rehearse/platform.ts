/** Rehearsal steps that check what we assume about the platform, rather than what Timberline does. */
import { type Assumption, assumptions } from "../../rehearsal/assumptions.ts";
import { type ProbeRequest, timedWrites, trialPaths } from "../../rehearsal/protocol.ts";
import { askTrial, medianOf } from "./timings.ts";
import { checkedFinding, type Finding, measuredFinding, notRunFinding, type Trial } from "./trial.ts";

/** Runs small programs on the platform, and compares their results with those of the strict runtime. */
export async function checkAssumptions(trial: Trial): Promise<readonly Finding[]> {
  const findings: Finding[] = [];
  for (const name of Object.keys(assumptions) as Assumption[])
    findings.push(assumptionFinding(name, await askTrial(trial, trialPaths.program, name)));
  return findings;
}

/** Measures for how long setting an alarm holds an object's output, beside the write of a row. */
export async function measureWrites(trial: Trial): Promise<readonly Finding[]> {
  const parts: string[] = [];
  for (const write of timedWrites) {
    const sample = async () => Number(await askTrial(trial, trialPaths.program, write));
    parts.push(`${write} ${await medianOf(sample)}`);
  }
  return [measuredFinding("an RPC after a write", parts.join(", "))];
}

export function assumptionFinding(what: Assumption, observed: unknown): Finding {
  const textOf = (result: unknown): string => [result].flat().join(", ");
  const [found, assumed] = [textOf(observed), textOf(assumptions[what])];
  if (found === assumed) return checkedFinding(what, true, found);
  return { what, verdict: "differs", result: `${found}; in the strict runtime: ${assumed}` };
}

/**
 * Reports where each region's probe really runs. A location hint is only a hint. This shows where each
 * region's hint has put its probe.
 */
export async function checkDataCentres(trial: Trial): Promise<readonly Finding[]> {
  const traces = new Map<string, string>();
  for (const region of new Set(trial.regions)) {
    const request: ProbeRequest = { region, op: { trace: trial.url } };
    traces.set(region, String(await askTrial(trial, trialPaths.probe, request)));
  }
  return dataCentreFindings(traces);
}

/** `traces` has the text of Cloudflare's `/cdn-cgi/trace`, by the region of the probe that fetched it. */
export function dataCentreFindings(traces: ReadonlyMap<string, string>): readonly Finding[] {
  const places = [...traces].map(([region, trace]) => ({ region, code: /^colo=(\w+)$/m.exec(trace)?.[1] }));
  return places.map(({ region, code }) => {
    const what = `data centre of ${region}`;
    if (code === undefined) return notRunFinding(what, "the platform did not name one");
    const neighbor = places.find((other) => other.region !== region && other.code === code);
    if (neighbor === undefined) return measuredFinding(what, code);
    return { what, verdict: "differs", result: `${code}, which ${neighbor.region} has too` };
  });
}

/** The rehearsal step that asks Cloudflare how much processor time the Worker's requests took. */
import { formatCount, formatRounded } from "../../../wording/text.ts";
import { explainError } from "../failure.ts";
import {
  checkedFinding,
  type Deployment,
  type Finding,
  judgeAgainstGoal,
  measuredFinding,
  notRunFinding,
} from "./trial.ts";

/** The free plan's limit for one request. */
const FREE_PLAN_MS = 10;

const inMs = (ms: number): string => `${ms.toFixed(1)} ms`;

/**
 * Compares the processor time of the Worker's requests with the free plan's limit. A paid account does not
 * enforce that limit, so this only shows what the free plan would risk.
 */
export async function measureProcessorTime(
  deployment: Pick<Deployment, "processorUse">,
): Promise<readonly Finding[]> {
  try {
    const { requests, exceeded, medianMs, p99Ms, p999Ms } = await deployment.processorUse();
    const total = formatCount(requests, "request");
    const stopped = `${formatRounded(exceeded)} of ${total} exceeded a limit of the Worker`;
    const times = `median ${inMs(medianMs)}, p99 ${inMs(p99Ms)}, p99.9 ${inMs(p999Ms)}`;
    return [
      checkedFinding("processor limit", exceeded === 0, stopped),
      judgeAgainstGoal(measuredFinding("processor time for the free plan", times), p999Ms, FREE_PLAN_MS),
    ];
  } catch (error) {
    // The cluster is not at fault if a login isn't allowed to read the analytics.
    return [notRunFinding("processor limit", explainError(error))];
  }
}

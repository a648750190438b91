import { Problem } from "../../http/problem.ts";
import { SUBSCRIPTIONS_LOG, TENANTS_LOG } from "../../log/limits.ts";
import { createCommand } from "../../log/state.ts";
import type { Document } from "../../log/view.ts";
import { ask, carryOut, leftMs, newest, type Visit } from "../../routing/visit.ts";

/** The longest time for the copy, ms. The other group may have lost its majority too, and the operator waits for an answer. */
const copyMs = 3_000;

/** How many limits are read in one call, and how many such calls are made to each of the two groups. */
const pageMax = 1_000;
const pagesMax = 100;

/** The most limits that are written, all at once. A recovery loses only the newest entries. */
const writtenMax = 100;

/**
 * Gives a group after its forced recovery what every group must have: the log of the subscriptions, and the newest limits of the
 * tenants. They come from the first group, and for the first group from the second. A failure is only logged, because the recovery
 * has happened.
 */
export async function copyShared(recovered: Visit): Promise<void> {
  const { api, call, cluster } = recovered;
  const source = api.roster.groups(cluster)?.find(({ name }) => name !== cluster.name);
  if (source === undefined) return;
  const deadline = api.world.now() + Math.min(copyMs, leftMs(recovered) / 2);
  const to = { api, call: { ...call, deadline, beganAt: null }, cluster };
  const from = { ...to, cluster: source };
  try {
    const { result } = await ask(from, { kind: "describe", name: SUBSCRIPTIONS_LOG }, newest);
    if (result.kind === "description") await carryOut(to, createCommand(SUBSCRIPTIONS_LOG));
    await copyLimits(from, to);
  } catch (error) {
    if (!(error instanceof Problem)) throw error;
    console.error(`${cluster.name} may lack limits of tenants, and may wake no subscription:`, error);
  }
}

/** Copies the limits that are newer in `from`. Each write expects the version that was read, so it undoes no later change. */
async function copyLimits(from: Visit, to: Visit): Promise<void> {
  const own = new Map((await limitsIn(to)).map((document) => [document.key, document]));
  const lost = (await limitsIn(from)).filter(({ key, value, timestamp }) => {
    const kept = own.get(key);
    return kept === undefined || (kept.timestamp < timestamp && String(kept.value) !== String(value));
  });
  if (lost.length === 0) return;
  await carryOut(to, createCommand(TENANTS_LOG));
  const write = ({ key, value }: Document) =>
    carryOut(to, {
      kind: "document",
      name: TENANTS_LOG,
      key,
      value,
      expectedVersion: own.get(key)?.version ?? 0,
    });
  await Promise.all(lost.slice(0, writtenMax).map(write));
  if (lost.length > writtenMax) throw tooMany();
}

async function limitsIn(group: Visit): Promise<readonly Document[]> {
  const all: Document[] = [];
  for (let pages = 0; pages < pagesMax; pages += 1) {
    const range = { prefix: "", after: all.at(-1)?.key ?? null, limit: pageMax };
    const { result } = await ask(group, { kind: "documents", name: TENANTS_LOG, ...range }, newest);
    const page = result.kind === "documents" ? result.documents : [];
    all.push(...page);
    if (page.length < pageMax) return all;
  }
  throw tooMany();
}

const tooMany = (): Problem => new Problem("too-large", "There are too many limits for one request.");

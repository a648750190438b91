import { noop } from "../../node/storage/fixture.ts";
import type { Ledger } from "../splits/ledger.ts";
import type { Coverage } from "../world/trace.ts";
import { runShadow, type ShardHistory, type SplitHistory } from "./shadow.ts";

/** Runs the shadow for all shards of a cluster. */
export function shadowShards(seed: number, ledgers: readonly Ledger[], coverage: Coverage): void {
  const historyOf = (ledger: Ledger): ShardHistory => ({
    entries: [...ledger.entries.values()],
    splits: ledgers.filter(({ parent }) => parent === ledger).map((heir) => splitOf(ledger, heir)),
  });
  const splitOf = (parent: Ledger, heir: Ledger): SplitHistory => {
    const { entries, splits } = historyOf(heir);
    const split = heir.initializedAt - 1;
    const first = noop(heir.initializedAt, (parent.entries.get(split)?.term ?? 0) + 1);
    const planned = parent.step(heir.from, "planned") ?? split;
    return { entries: [first, ...entries], splits, slots: heir.slots(split), planned, split };
  };
  for (const ledger of ledgers) if (ledger.parent === null) runShadow(seed, historyOf(ledger), coverage);
}

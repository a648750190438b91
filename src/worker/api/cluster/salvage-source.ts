import type { Loss, SalvagedFrom, Section } from "../../../core/backup/sections.ts";
import { nameOf } from "../../../core/log/archive.ts";
import { firstSlotsOf, type Slots } from "../../../core/log/slot.ts";
import type { ArchiveEntry } from "../../../core/log/types.ts";
import { votersIn } from "../../../core/raft/configuration.ts";
import { type Index, type NodeId, toIndex } from "../../../core/raft/types.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import type { DoneAnswer } from "../../../protocol/transport/answers.ts";
import type { SalvageBlockRequest, Salvaged, SalvageRequest } from "../../../protocol/transport/salvage.ts";
import type { Status } from "../../../protocol/transport/status.ts";
import { type Freshness, newest } from "../../../routing/context.ts";
import { BackupSource, type RowsPage, sectionLimits } from "./backup-source.ts";
import { endOfSlots, possibleSplits, type Survivors, survivorsOf } from "./survivors.ts";

/**
 * Reads one shard for a salvage (decision 16). If the shard has a leader, this is an ordinary backup.
 * Otherwise it reads the surviving node with the newest log, including uncommitted entries.
 *
 * That node keeps running. A backup already tolerates new entries and compaction. But if a leader appears, it
 * may truncate entries that we have read, and the salvage would mix two histories. A truncation changes the
 * log's last term, so every page must report the same last term.
 */
export class SalvageSource extends BackupSource {
  #survivors: Survivors = { newest: null, silent: [] };
  #isLed = true;
  /** The node of the last page. */
  #node: NodeId = 0;
  /** The survivor's last answer. */
  #last: Salvaged | null = null;

  /** Null if the shard has a leader, or no node has a log. */
  get #survivor(): Status | null {
    return this.#survivors.newest;
  }

  /** Where the rows come from. Call `firstAfter` first. */
  get from(): SalvagedFrom {
    if (this.#survivor === null) return this.#isLed ? "leader" : "nobody";
    return { node: this.#survivor.identity.id, lastTerm: this.#survivor.lastTerm };
  }

  override async firstAfter(after: Index): Promise<RowsPage> {
    try {
      return await super.firstAfter(after);
    } catch (error) {
      if (!(error instanceof ProblemError) || !["no-leader", "unreadable"].includes(error.kind)) throw error;
    }
    this.#isLed = false;
    this.#survivors = await survivorsOf(this.context());
    return super.firstAfter(after);
  }

  /** The slots that the shard would have without any split of its own. */
  get #firstSlots(): Slots {
    const { api, shard } = this.context();
    const { shards } = this.#survivor?.identity ?? api.membership.exact(shard);
    return firstSlotsOf({ shard: shard.name, shards: shards ?? 1 });
  }

  protected override async rowsAfter(after: Index, consistency: Freshness): Promise<RowsPage> {
    if (this.#isLed) {
      const page = await super.rowsAfter(after, consistency);
      this.#node = page.node;
      return page;
    }
    if (this.#survivor !== null) {
      this.#node = this.#survivor.identity.id;
      this.#last = await this.#ask({ kind: "salvage", after, ...sectionLimits });
      if (this.#last.lastTerm !== this.#survivor.lastTerm) throw this.#changed();
    }
    const { entries = [], upTo = toIndex(0), lastIndex: index = toIndex(0) } = this.#last ?? {};
    const result = { kind: "rows", entries, upTo, isArchived: true, slots: this.#firstSlots } as const;
    return { result, index, node: this.#node };
  }

  #changed(): ProblemError {
    return new ProblemError(
      "no-leader",
      `The log of ${this.context().shard.name}/${this.#node} has changed. Ask again.`,
    );
  }

  #ask<R extends SalvageRequest | SalvageBlockRequest>(request: R): Promise<DoneAnswer<R>> {
    const { api, call, shard } = this.context();
    this.queries += 1;
    return api.router.toNode(call, shard, this.#node, request);
  }

  protected override async *sectionsOf(page: RowsPage, after: Index): AsyncGenerator<Section, void> {
    const damaged = this.#last?.damaged;
    // An interrupted download resumes after its last rows. If the loss came after them, it could be skipped.
    if (damaged) yield { kind: "loss", cause: "damaged-row", at: damaged.index, log: damaged.log };
    yield* super.sectionsOf(page, after);
  }

  /**
   * A segment may be missing, because of a trim that this node never saw, or because someone deleted it. Its
   * log then has a gap, unless the trim follows later in the backup.
   */
  protected override async *archived(
    { log, segment }: ArchiveEntry,
    index: Index,
  ): AsyncGenerator<Section, void> {
    let offset = 0;
    let isWhole = true;
    for (const block of segment.blocks) {
      const name = nameOf(log, segment);
      const { entries } = await this.#ask({ kind: "salvage-block", name, offset, block });
      if (entries === null) isWhole = false;
      else yield { kind: "archived", entries };
      offset += block.length;
    }
    if (isWhole || !this.#isLed) return;
    const page = await this.rowsAfter(index, newest);
    this.endMin = Math.max(this.endMin, page.index);
  }

  protected override async *ending(page: RowsPage): AsyncGenerator<Section, void> {
    const { slots } = page.result;
    const until = await (this.#isLed ? this.#endWithLeader(page) : this.#endWithoutLeader());
    const loss = (cause: Loss["cause"], at: number): Loss => ({ kind: "loss", cause, at, log: null });
    if (this.#last?.isPartial) yield loss("partial-snapshot", page.index);
    if (this.#isLed && until > slots.until) yield loss("lost-split", slots.until);
    for (const { at, isSplit } of this.#last?.splits ?? [])
      if (isSplit && at > slots.from && at < until) yield loss("lost-split", at);
    for (const id of this.#survivors.silent) yield loss("silent-node", id);
    yield* super.ending({ ...page, result: { ...page.result, slots: { ...slots, until } } });
  }

  /**
   * Where the shard's slots end. It gets the slots of a split back if the new shard was lost before the step
   * `release`. We ask the node of the last page, because it knows all steps up to that page.
   */
  async #endWithLeader({ index, result: { slots } }: RowsPage): Promise<number> {
    if (slots.until === this.#firstSlots.until) return slots.until;
    const { splits } = await this.#ask({ kind: "salvage", after: index, bytesMax: 0, countMax: 1 });
    if (splits === null) throw this.#changed();
    return endOfSlots(
      this.context(),
      this.#firstSlots,
      splits.filter(({ at }) => at >= slots.until),
    );
  }

  #endWithoutLeader(): Promise<number> {
    const ctx = this.context();
    const voters = this.#survivor === null ? ctx.shard.members : votersIn(this.#survivor.configuration);
    const possible = possibleSplits(voters.map(({ region }) => region));
    const splits = new Map([...possible, ...(this.#last?.splits ?? [])].map((split) => [split.at, split]));
    return endOfSlots(ctx, this.#firstSlots, [...splits.values()]);
  }
}

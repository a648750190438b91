import { type CopyPosition, encodeChanges } from "../../../backup/changes.ts";
import type { SalvagedFrom, SalvageLoss, Section } from "../../../backup/sections.ts";
import { segmentObjectName } from "../../../log/archive.ts";
import { firstSlotsOf, type Slots } from "../../../log/slot.ts";
import type { LogId, Segment } from "../../../log/types.ts";
import { ProblemError } from "../../../protocol/http/problem.ts";
import type { DoneAnswer } from "../../../protocol/transport/answers.ts";
import type { SalvageRequest, SalvageSummary } from "../../../protocol/transport/backup.ts";
import { votersWithRegions } from "../../../raft/configuration.ts";
import { type NodeId, toIndex } from "../../../raft/types.ts";
import { type Freshness, linearizableRead } from "../../../routing/context.ts";
import { BackupSource, SECTION_BYTES, type ServedPart } from "./backup-source.ts";
import { endOfSlots, findSurvivors, possibleSplits, type Survivors } from "./survivors.ts";

/**
 * Reads one shard for a salvage (decision 16). If the shard has a leader, this is an ordinary backup.
 * Otherwise it reads the surviving node with the newest log, including uncommitted entries.
 *
 * That node keeps running. A backup already tolerates new entries and compaction. But if a leader appears, it
 * may truncate entries that we have read, and the salvage would mix two histories. A truncation changes the
 * log's last term, so every part must report the same last term.
 */
export class SalvageSource extends BackupSource {
  protected override readonly withMoved = true;
  #survivors: Survivors = { newest: null, silent: [] };
  #isLed = true;

  /** Null if the shard has a leader, or no node has a log. */
  get #survivor(): Survivors["newest"] {
    return this.#survivors.newest;
  }

  /** Where the changes come from. Call `firstPart` first. */
  get from(): SalvagedFrom {
    if (this.#survivor === null) return this.#isLed ? "leader" : "nobody";
    return { node: this.#survivor.identity.id, lastTerm: this.#survivor.lastTerm };
  }

  override async firstPart(from: CopyPosition): Promise<ServedPart> {
    try {
      return await super.firstPart(from);
    } catch (error) {
      if (!(error instanceof ProblemError) || !["no-leader", "unreadable"].includes(error.kind)) throw error;
    }
    this.#isLed = false;
    this.#survivors = await findSurvivors(this.context);
    return super.firstPart(from);
  }

  /** The slots that the shard would have without any split of its own. */
  get #firstSlots(): Slots {
    const { api, shard } = this.context();
    const { shards } = this.#survivor?.identity ?? api.membership.exact(shard);
    return firstSlotsOf({ shard: shard.name, shards: shards ?? 1 });
  }

  /** A salvage takes no hold, so it reads each shard to its end. */
  protected override turnMs(): number {
    return Number.POSITIVE_INFINITY;
  }

  protected override async part(from: CopyPosition, consistency: Freshness): Promise<ServedPart> {
    if (this.#isLed) return super.part(from, consistency);
    const shard = {
      kind: "backup",
      slots: this.#firstSlots,
      storedBytes: this.#survivor?.storedBytes ?? 0,
    } as const;
    if (this.#survivor === null) {
      const to = { index: toIndex(0), key: null };
      const changes = { kind: "changes", from, to, data: encodeChanges([]) } as const;
      return { result: { ...shard, changes, archived: null, losses: [] }, index: to.index, node: 0 };
    }
    const node = this.#survivor.identity.id;
    const part = await this.#ask(node, { kind: "salvage", from, bytesMax: SECTION_BYTES });
    if (part.lastTerm !== this.#survivor.lastTerm) throw this.#changed(node);
    return { result: { ...part, ...shard }, index: part.lastIndex, node };
  }

  #changed(node: NodeId): ProblemError {
    const detail = `The log of ${this.context().shard.name}/${node} has changed. Ask again.`;
    return new ProblemError("no-leader", detail);
  }

  #ask<R extends SalvageRequest>(node: NodeId, request: R): Promise<DoneAnswer<R>> {
    const { api, scope, shard } = this.context();
    this.queries += 1;
    return api.router.toNode(scope, shard, node, request);
  }

  /**
   * A segment may be missing, because of a trim that this node never saw, or because someone deleted it. Its
   * log then has a gap, unless the trim follows later in the backup.
   */
  protected override async *archived(
    log: LogId,
    segment: Segment,
    { node, result }: ServedPart,
  ): AsyncGenerator<Section, void> {
    let offset = 0;
    let isWhole = true;
    for (const block of segment.blocks) {
      const name = segmentObjectName(log, segment);
      const { batches } = await this.#ask(node, { kind: "salvage-block", name, offset, block });
      if (batches === null) isWhole = false;
      else yield { kind: "archived", log, batches };
      offset += block.length;
    }
    // This read raises `endMin` past any such trim.
    if (!isWhole && this.#isLed) await this.part(result.changes.to, linearizableRead);
  }

  protected override async *ending(part: ServedPart, isCurrent: boolean): AsyncGenerator<Section, void> {
    const { slots } = part.result;
    const summary = this.#survivor && (await this.#ask(part.node, { kind: "salvage-summary" }));
    const splits = summary?.splits ?? [];
    const until = await (this.#isLed ? this.#endWithLeader(part) : this.#endWithoutLeader(splits));
    const loss = (cause: SalvageLoss["cause"], at: number): SalvageLoss => ({
      kind: "loss",
      cause,
      at,
      keys: null,
    });
    yield* summary?.losses ?? [];
    if (this.#isLed && until > slots.until) yield loss("lost-split", slots.until);
    for (const { at, isSplit } of splits)
      if (isSplit && at > slots.from && at < until) yield loss("lost-split", at);
    for (const id of this.#survivors.silent) yield loss("silent-node", id);
    yield* super.ending({ ...part, result: { ...part.result, slots: { ...slots, until } } }, isCurrent);
  }

  /**
   * Where the shard's slots end. It gets the slots of a split back if the new shard was lost before the step
   * `release`. We ask the node of the last part, because it knows all steps up to that part.
   */
  async #endWithLeader({ node, result: { slots } }: ServedPart): Promise<number> {
    if (slots.until === this.#firstSlots.until) return slots.until;
    const { splits } = await this.#ask(node, { kind: "salvage-summary" });
    if (splits === null) throw this.#changed(node);
    return endOfSlots(
      this.context(),
      this.#firstSlots,
      splits.filter(({ at }) => at >= slots.until),
    );
  }

  #endWithoutLeader(known: NonNullable<SalvageSummary["splits"]>): Promise<number> {
    const ctx = this.context();
    const voters =
      this.#survivor === null ? ctx.shard.members : votersWithRegions(this.#survivor.configuration);
    const possible = possibleSplits(voters.map(({ region }) => region));
    const splits = new Map([...possible, ...known].map((split) => [split.at, split]));
    return endOfSlots(ctx, this.#firstSlots, [...splits.values()]);
  }
}

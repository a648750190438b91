// Drops old tombstones (decision 46). Every few hours the leader makes a pass over the manifest, one page at
// a time. It never wakes a shard for that.
//
// Invariant: when a page drops a tombstone, no page lists what that tombstone removed. This holds because a
// pass goes through the pages in order, and only covers rows that garbage collection had scanned before the
// first of them was written. A partial pass skips the first pages, so it only covers rows that a full pass
// has covered before.

import { decide } from "../../core/log/decide.ts";
import { metadataChange } from "../../core/log/decide-metadata.ts";
import { type KeyWrite, nameWrites, timeWrites } from "../../core/log/forgotten.ts";
import { FORGOTTEN_LOG } from "../../core/log/limits.ts";
import {
  decodeManifestPage,
  encodeManifestPage,
  MANIFEST_PREFIX,
  type ManifestPage,
  manifestKey,
} from "../../core/log/manifest.ts";
import { createCommand } from "../../core/log/state.ts";
import type { LogId } from "../../core/log/types.ts";
import type { LogView } from "../../core/log/view.ts";
import { type Index, invariant, type Term, toIndex } from "../../core/raft/types.ts";
import type { NodeDeps } from "../host.ts";
import type { Compaction } from "./compaction.ts";
import { type Drop, Forgettable } from "./forgettable.ts";
import type { BackgroundTask } from "./task.ts";

type Deps = Pick<NodeDeps, "host" | "raft" | "storage" | "splits" | "options" | "propose" | "transaction">;

/** The most pages that one step merges. */
const MERGED_MAX = 16;

/** A step scans this many times the rows of a page, because most of them are batches. */
const SCANNED_PER_ROW = 4;

/** The most names that one step forgets. Each may rewrite a page of digests. */
const NAMES_MAX = 128;

/** A full pass is worth its reads once there is a new entry for this many listed rows. */
const ROWS_PER_ENTRY = 8;

/** The rows in (after, upTo] are left to do. Times are on the wall clock. */
interface Pass {
  readonly beganAt: number;
  readonly after: Index;
  readonly upTo: Index;
  /** The pass waits until garbage collection has reached this index. */
  readonly collectedTo: Index;
  /** Of the tombstones that were too recent to go: the oldest time, and where the first page begins. */
  readonly waiting: { readonly time: number; readonly after: Index } | null;
  /** When the last full pass began, which may be this one, and how many rows it has listed. */
  readonly full: { readonly beganAt: number; readonly rows: number };
}

function fullPass(beganAt: number, upTo: Index): Pass {
  return { beganAt, after: toIndex(0), upTo, collectedTo: upTo, waiting: null, full: { beganAt, rows: 0 } };
}

/** What is left of a pass after a page, whose tombstones with these `times` were too recent to go. */
function afterPage(pass: Pass, page: ManifestPage, times: readonly number[]): Pass {
  const { waiting, full } = pass;
  const time = Math.min(waiting?.time ?? Infinity, ...times);
  return {
    ...pass,
    after: page.upTo,
    waiting: time === Infinity ? null : { time, after: waiting?.after ?? page.after },
    full: full.beganAt === pass.beganAt ? { ...full, rows: full.rows + page.rows.length } : full,
  };
}

interface Hints {
  readonly forgetter?: Pass | null;
}

/** The rows up to `upTo` that the next page may have to list, and the pages that they come from. */
interface Candidates {
  readonly rows: readonly Index[];
  readonly upTo: Index;
  readonly pages: readonly ManifestPage[];
}

export class Forgetter implements BackgroundTask {
  readonly #deps: Deps;
  readonly #compaction: Compaction;
  /** The current or last pass in `#term`. */
  #pass: Pass | null;
  #term: Term;
  /** The last entry of the previous step. */
  #proposed = 0;

  constructor(deps: Deps, compaction: Compaction, hints: Hints) {
    this.#deps = deps;
    this.#compaction = compaction;
    this.#pass = hints.forgetter ?? null;
    this.#term = deps.raft.state.currentTerm;
  }

  sleep(): Hints {
    return { forgetter: this.#term === this.#deps.raft.state.currentTerm ? this.#pass : null };
  }

  tick(): void {
    const { role, sleepState, commitIndex, snapshot } = this.#deps.raft.state;
    if (role.name !== "leader" || sleepState !== null) return;
    const pass = this.#currentPass();
    this.#pass = pass;
    const isCollected = this.#compaction.isClean && snapshot.index >= pass.collectedTo;
    if (pass.after < pass.upTo && isCollected && commitIndex >= this.#proposed) this.#pass = this.#step(pass);
  }

  #currentPass(): Pass {
    const { raft, host, options } = this.#deps;
    const { currentTerm } = raft.state;
    if (currentTerm !== this.#term) {
      // Another leader may have discarded the pages that this pass has written so far.
      this.#pass = null;
      this.#proposed = 0;
      this.#term = currentTerm;
    }
    const last = this.#pass ?? fullPass(this.#lastWorkAt(), toIndex(0));
    const now = host.now();
    if (last.after < last.upTo || Math.abs(now - last.beganAt) < options.forgetting.everyMs) return last;
    return this.#nextPass(last, now);
  }

  /**
   * Suppose that one of a million logs is trimmed each hour. A full pass each time would read them all for
   * nothing. So it waits for enough new entries, or until a tombstone among them may have come of age.
   */
  #nextPass(last: Pass, now: number): Pass {
    const { raft, storage, options } = this.#deps;
    const { snapshot, lastIndex } = raft.state;
    const { afterMs, pageRows } = options.forgetting;
    const { full, waiting } = last;
    // Pages count as freeing. So this node applies all of them before it lists any row again.
    const freeing = storage.lastFreeing(snapshot.index, lastIndex) ?? snapshot.index;
    const upTo = toIndex(Math.max(freeing, snapshot.readableIndex));
    const isCheap = full.rows <= pageRows + ROWS_PER_ENTRY * (upTo - last.upTo);
    if (upTo > last.upTo && (isCheap || Math.abs(now - full.beganAt) >= afterMs)) return fullPass(now, upTo);
    if (waiting === null || waiting.time >= now - afterMs) return { ...last, beganAt: now };
    return { ...last, beganAt: now, after: waiting.after, collectedTo: upTo, waiting: null };
  }

  /**
   * When a page was last written, or else when an early log was created. If a new leader counted from its
   * election, frequent deployments would put off the pass for ever.
   */
  #lastWorkAt(): number {
    const { raft, storage, host } = this.#deps;
    const log = this.#log;
    if (log !== undefined) return this.#view.tail(log).timestamp;
    const first = storage.firstState(raft.state.lastIndex);
    return first?.createdAt ?? host.now();
  }

  /** Brings the next page up to date. Returns what is left of the pass. */
  #step(pass: Pass): Pass {
    const candidates = this.#candidates(pass);
    const { page, drops, waiting } = this.#nextPage(pass.after, candidates);
    const rest = afterPage(pass, page, waiting);
    if (!this.#isWorthWriting(pass, candidates, page, drops)) return rest;
    const names = drops.flatMap((drop) => drop.names ?? []);
    const merged = candidates.pages.filter(({ upTo }) => upTo < page.upTo);
    // A follower can serve a read from the middle of a transaction, so the digests come before the page.
    const isWritten = this.#write([
      ...nameWrites(names, this.#view),
      ...timeWrites(Math.max(0, ...drops.map(({ time }) => time)), this.#view),
      [manifestKey(page.upTo), encodeManifestPage(page)],
      ...merged.map(({ upTo }): KeyWrite => [manifestKey(upTo), null]),
    ]);
    return isWritten ? rest : pass;
  }

  /** Takes as many of the next pages as fit into one. Only rows that no page covers yet are scanned. */
  #candidates({ after, upTo: end }: Pass): Candidates {
    const { storage, options } = this.#deps;
    const { pageRows } = options.forgetting;
    const stored = this.#pagesAfter(after);
    const pages: ManifestPage[] = [];
    const rows: Index[] = [];
    let upTo = after;
    for (const page of stored) {
      if (page.after > upTo || (pages.length > 0 && rows.length + page.rows.length > pageRows)) break;
      rows.push(...page.rows.filter((row) => row > upTo));
      pages.push(page);
      upTo = page.upTo;
    }
    if (pages.length > 0) return { rows, upTo, pages };
    const found = storage.scan(after, stored[0]?.after ?? end, SCANNED_PER_ROW * pageRows);
    return { rows: found.rows.slice(0, pageRows), upTo: found.rows[pageRows - 1] ?? found.upTo, pages };
  }

  #pagesAfter(index: Index): readonly ManifestPage[] {
    const { raft, storage } = this.#deps;
    const log = this.#log;
    if (log === undefined) return [];
    const range = { log, prefix: MANIFEST_PREFIX, after: manifestKey(index), limit: MERGED_MAX };
    const entries = storage.listMetadata({ ...range, upTo: raft.state.lastIndex });
    return entries.map(({ value }) => decodeManifestPage(value));
  }

  #nextPage(after: Index, candidates: Candidates) {
    const { raft, storage, splits, host, options } = this.#deps;
    const { lastIndex } = raft.state;
    const inventory = storage.inventory(candidates.rows, lastIndex);
    const before = host.now() - options.forgetting.afterMs;
    const forgettable = new Forgettable(storage, lastIndex, splits.slotsAt(lastIndex), before);
    const drops: Drop[] = [];
    let { upTo } = candidates;
    let names = 0;
    for (const tombstone of inventory.tombstones) {
      const drop = tombstone.index <= upTo ? forgettable.dropOf(tombstone) : null;
      if (drop === null) continue;
      drops.push(drop);
      names += drop.names?.length ?? 0;
      if (names >= NAMES_MAX) upTo = drop.index;
    }
    const dropped = new Set(drops.map(({ index }) => index));
    const rows = inventory.rows.filter((row) => row <= upTo && !dropped.has(row));
    return { page: { after, upTo, rows, dropped: [...dropped] }, drops, waiting: forgettable.waiting };
  }

  #isWorthWriting(pass: Pass, { pages }: Candidates, page: ManifestPage, drops: readonly Drop[]): boolean {
    const [old] = pages;
    if (old !== undefined)
      return old.after !== page.after || old.upTo !== page.upTo || old.rows.length !== page.rows.length;
    // The newest rows need no page until there is something to drop. The tombstones of merged pages don't
    // count, or each pass would leave work for the next.
    const own = this.#log;
    return page.upTo < pass.upTo || drops.some(({ log }) => log !== own);
  }

  /** Returns false if Raft accepts no entry right now. */
  #write(writes: readonly KeyWrite[]): boolean {
    const { raft, host, propose, transaction } = this.#deps;
    const name = FORGOTTEN_LOG;
    return transaction(() => {
      const now = host.now();
      const creation = decide(createCommand(name), this.#view, now);
      if (creation.kind === "propose") propose({ by: "task", name, entry: creation.entry, continues: true });
      const view = this.#view;
      const incarnation = view.incarnation(name);
      invariant(incarnation !== null, "the log of the manifest is missing");
      const subject = { incarnation, tail: view.tail(incarnation.id), view, now };
      for (const [at, [key, value]] of writes.entries()) {
        const entry = metadataChange(subject, key, value);
        propose({ by: "task", name, entry, continues: at < writes.length - 1 });
      }
      this.#proposed = raft.state.lastIndex;
    });
  }

  get #view(): LogView {
    return this.#deps.storage.view(this.#deps.raft.state.lastIndex);
  }

  get #log(): LogId | undefined {
    return this.#view.incarnation(FORGOTTEN_LOG)?.id;
  }
}

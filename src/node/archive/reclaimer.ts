import { folderOf, folderOfSlot, isObsolete } from "../../log/archive.ts";
import { SLOTS, slotOfLife } from "../../log/slot.ts";
import type { LogId } from "../../log/types.ts";
import type { LogView } from "../../log/view.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import type { Notes } from "../chores/notes.ts";
import type { ArchiveOptions, ArchiveParts } from "./archiver.ts";

/**
 * Lets the leader remove objects of the archive that no log needs any more: soon after a trim or a deletion, and now and then also
 * those that were left behind, as by a leader that died. Committed entries alone decide, so it does no harm if this happens late, twice,
 * or at a leader that was deposed. They must be on the disks of all members: if one of them goes on alone after a forced recovery, it
 * knows of the same trims and deletions, and asks for none of the removed objects.
 */
export class Reclaimer {
  readonly #parts: ArchiveParts;
  readonly #options: Pick<ArchiveOptions, "retryMs" | "patrolMs">;
  /** Names after which there may be such objects. */
  readonly #places = new Set<string>();
  /** Trims and deletions up to this entry were noticed; null: none, as this node did not lead. */
  #seen: Index | null;
  #isBusy = false;
  #dueAt = 0;
  /** Most nodes are awake only for a moment, and a patrol costs a call: so few of them make one, but some do. */
  #patrolAt: number;
  /** Where the next patrol begins; null: anywhere, because this object may not live long enough to come to the end. */
  #patrol: string | null = null;

  constructor(parts: ArchiveParts, options: Pick<ArchiveOptions, "retryMs" | "patrolMs">, notes: Notes) {
    this.#seen = notes.reclaimer ?? null;
    this.#parts = parts;
    this.#options = options;
    this.#patrolAt = parts.now() + parts.host.random() * options.patrolMs;
  }

  /** The leader falls asleep. What was deleted while a member was absent is noticed only when that member is back. */
  sleep(): Notes {
    return { reclaimer: this.#seen };
  }

  /** Whether the archive is being looked through. */
  get isBusy(): boolean {
    return this.#isBusy;
  }

  /** Called now and then. */
  review(): void {
    const { role, sleep, commitIndex } = this.#parts.raft.state;
    if (role.name !== "leader") this.#seen = null;
    if (role.name !== "leader" || sleep !== null) return;
    this.#seen ??= commitIndex;
    this.#notice(this.#seen);
    const now = this.#parts.now();
    if (now >= this.#patrolAt) {
      this.#patrolAt = now + this.#options.patrolMs;
      this.#patrol ??= folderOfSlot(Math.floor(this.#parts.host.random() * SLOTS));
      this.#places.add(this.#patrol);
    }
    if (!this.#isBusy && now >= this.#dueAt) this.#goOn();
  }

  #notice(after: Index): void {
    const upTo = this.#heldByAll();
    if (upTo === null || upTo <= after) return;
    this.#seen = upTo;
    const { storage } = this.#parts;
    const view = storage.view(upTo);
    for (const log of storage.freed(after, upTo))
      for (const folder of foldersOf(log, view)) this.#places.add(folder);
  }

  #goOn(): void {
    const [place] = this.#places;
    this.#isBusy = place !== undefined;
    if (place !== undefined) this.#parts.store.list(place, (names) => this.#look(place, names));
  }

  /** Removes what is obsolete of the names after `place`, and goes on from there if there may be more. */
  #look(place: string, names: readonly string[] | null): void {
    if (names === null) {
      this.#pause();
      return;
    }
    const last = names.at(-1) ?? "";
    const obsolete = this.#obsoleteOf(names);
    const done = (): void => {
      this.#places.delete(place);
      if (place === this.#patrol) this.#patrol = last;
      if (last !== "" && obsolete.includes(last)) this.#places.add(last);
      this.#goOn();
    };
    if (obsolete.length === 0) done();
    else this.#parts.store.remove(obsolete, (isDone) => (isDone ? done() : this.#pause()));
  }

  #obsoleteOf(names: readonly string[]): readonly string[] {
    const { storage } = this.#parts;
    const index = this.#heldByAll();
    if (index === null) return [];
    const term = storage.term(index);
    if (term === null) return [];
    const view = storage.view(index);
    const known = new Map<LogId, number>();
    return names.filter((name) => isObsolete(name, view, index, term, known));
  }

  /** Up to here all members hold what is committed. Null: this node does not lead, or a member needs a snapshot first. */
  #heldByAll(): Index | null {
    const { role, commitIndex, snapshot } = this.#parts.raft.state;
    if (role.name !== "leader") return null;
    const held = Array.from(role.peers.values(), ({ matchIndex }) => matchIndex);
    const index = toIndex(Math.min(commitIndex, role.durableIndex, ...held));
    return index < snapshot.index ? null : index;
  }

  #pause(): void {
    this.#isBusy = false;
    this.#dueAt = this.#parts.now() + this.#options.retryMs;
  }
}

/** The folders with volumes that hold records of a log: its own, and those of its sources. A patrol finds those of lives without rows. */
function foldersOf(log: LogId, view: LogView): readonly string[] {
  const sources = view.lifeOf(log)?.state.fork?.lineage ?? [];
  return [log, ...sources.map((source) => source.log)].flatMap((holder) => {
    const life = view.lifeOf(holder);
    return life !== null && life.state.archived > life.state.start ? folderOf(slotOfLife(life), holder) : [];
  });
}

/** A record of the log: a request to change a key, which is granted if its condition holds. */
export interface Command {
  readonly key: string;
  /** Without it the key is deleted. */
  readonly value?: string | undefined;
  /** The revision that the key must have. 0 means that the key must not exist. */
  readonly ifRevision?: number | undefined;
}

/** A command that was granted. Its revision is the number of commands up to it. */
export interface Change {
  readonly key: string;
  readonly value?: string | undefined;
  readonly revision: number;
}

/** How many of the last changes are kept for those who watch. */
const changesMax = 1_000;

/** Keys and their values. Whatever applies the same commands in the same order has the same ones. */
export class State {
  revision: number;
  /** All changes after this revision are in `changes`. */
  since: number;
  readonly entries = new Map<string, Change>();
  readonly changes: Change[] = [];

  constructor(revision = 0, since = 0) {
    this.revision = revision;
    this.since = since;
  }

  apply({ key, value, ifRevision }: Command): void {
    this.revision += 1;
    const present = this.entries.get(key)?.revision ?? 0;
    if (ifRevision === undefined || ifRevision === present) this.add({ key, value, revision: this.revision });
  }

  add(change: Change): void {
    if (change.value === undefined) this.entries.delete(change.key);
    else this.entries.set(change.key, change);
    if (change.revision > this.since) this.changes.push(change);
    if (this.changes.length > changesMax) this.since = this.changes.shift()?.revision ?? this.since;
  }

  /** Returns null if some of the changes are too old to be kept. */
  changesAfter(revision: number): readonly Change[] | null {
    return revision < this.since ? null : this.changes.filter((change) => change.revision > revision);
  }

  /** The changes that make a new state equal to this one. */
  summary(): readonly Change[] {
    const old = [...this.entries.values()].filter(({ revision }) => revision <= this.since);
    return [...old, ...this.changes];
  }
}

import type { KnownSubscription } from "./known.ts";

/** The notes of the object, as in `RegistryParts`. */
interface Notes {
  note(name: "checked", text: string): void;
  noted(name: "checked"): string | null;
}

/** The most versions in the note, which is one row. A new object looks at all further subscriptions. */
const versionsMax = 50_000;

/**
 * The note of the subscriptions that are idle and have no unchecked news, so that a new object need not look at their streams
 * (decision 9). It lists their versions. A version is the index of a write, so each write takes its subscription out of the note.
 */
export class Checked {
  readonly #around: Notes;
  /** What the note says now. */
  #versions: ReadonlySet<number>;
  /** The versions that the previous life has checked, until the subscriptions are read. */
  #inherited: ReadonlySet<number>;

  constructor(around: Notes) {
    this.#around = around;
    this.#versions = new Set<number>(JSON.parse(around.noted("checked") ?? "[]"));
    this.#inherited = this.#versions;
  }

  /** Whether this version had no unchecked news when this life began. */
  wasChecked(version: number): boolean {
    return this.#inherited.has(version);
  }

  /** The subscriptions were read. What the previous life has checked does not count for a later read. */
  loaded(): void {
    this.#inherited = new Set();
  }

  /** News have come that can't be matched yet. `areKept`: this life remembers them until it has read the subscriptions. */
  suspend(areKept: boolean): void {
    this.#write([]);
    if (!areKept) this.#inherited = new Set();
  }

  /** Takes those of these subscriptions out of the note that have news. */
  dropWithNews(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions.filter(({ hasNews }) => hasNews).map(({ stored }) => stored.version);
    const dropped = new Set(versions.filter((version) => this.#versions.has(version)));
    if (dropped.size > 0) this.#write([...this.#versions].filter((version) => !dropped.has(version)));
  }

  /** Notes the quiet ones of all subscriptions. No look may be under way, because a look holds the news that it checks. */
  renew(subscriptions: readonly KnownSubscription[]): void {
    const versions = subscriptions.filter(({ isQuiet }) => isQuiet).map(({ stored }) => stored.version);
    this.#write(versions.slice(0, versionsMax));
  }

  #write(versions: readonly number[]): void {
    const isSame =
      versions.length === this.#versions.size && versions.every((version) => this.#versions.has(version));
    if (isSame) return;
    this.#around.note("checked", JSON.stringify(versions));
    this.#versions = new Set(versions);
  }
}

/** The released commits. What one of them stored must stay usable in every later build. */

/**
 * What today's build must do with the data of a release.
 *
 * - `import`: its exports import.
 * - `copy`: a script copies its running cluster into a new one.
 * - `restore`: its backups restore.
 * - `open`: its data opens in place. Requests may get 503 while both builds run.
 * - `roll back`: both builds serve side by side, and the release opens what today's build has written.
 */
export type Duty = "import" | "copy" | "restore" | "open" | "roll back";

export interface Release {
  /** The first eight digits of the commit. */
  readonly name: string;
  readonly commit: string;
  /** Its `SCHEMA_VERSION`. */
  readonly schema: number;
  /** Its `BACKUP_VERSION`. */
  readonly backup: number;
  /** Its `WIRE_FORMAT`, or null if it had none yet. */
  readonly wire: number | null;
  readonly duties: readonly Duty[];
}

const release = (commit: string, rest: Omit<Release, "name" | "commit">): Release => ({
  name: commit.slice(0, 8),
  commit,
  ...rest,
});

/** The newest comes first. Never remove one. `docs/releasing.md` says how to add one. */
export const releases: readonly Release[] = [
  release("253a69590c545c31792843d8546f0eadb093f289", {
    schema: 11,
    backup: 9,
    wire: 8,
    duties: ["import", "restore", "open", "roll back"],
  }),
  release("1c0314c9ed1fd6987de9ebc415111bce4e5c84b5", {
    schema: 8,
    backup: 6,
    wire: 6,
    duties: ["import", "restore", "open"],
  }),
  release("ea7afac2635ba8e6f319caaa619179a95c2a5e65", {
    schema: 6,
    backup: 5,
    wire: 4,
    duties: ["import", "restore", "open"],
  }),
  release("2138e3a3c05b10f59af2c9f4609f4202d99acfec", {
    schema: 2,
    backup: 2,
    wire: null,
    duties: ["import", "restore"],
  }),
  release("a38fe576de8a6991ec4cbb0f78085254139c910f", {
    schema: 1,
    backup: 1,
    wire: null,
    duties: ["import", "copy"],
  }),
];

export const releasesWith = (duty: Duty): Release[] => releases.filter(({ duties }) => duties.includes(duty));

/** Throws if no release has this name. */
export function releaseNamed(name: string): Release {
  const found = releases.find((release) => release.name === name);
  if (found === undefined)
    throw new Error(`${name} is not a release. There are ${releases.map(({ name }) => name).join(", ")}.`);
  return found;
}

// How an id becomes one part of a log's name. Names are stored, so no spelling may ever change or go.

/**
 * How a family writes ids into names. Builds from before 0.1.0 wrote `colon`, and the first of them `tilde`.
 *
 * | id | `default` | `colon` | `tilde` |
 * |---|---|---|---|
 * | `a@b.c` | `a@b.c` | `a:40b.c` | `a~40b.c` |
 * | `-abc` | `-abc` | `0:-abc` | `0~-abc` |
 * | `urn:ada` | `urn:3Aada` | `urn:3Aada` | `urn:ada` |
 */
export type IdSpelling = "default" | "colon" | "tilde";

export const idSpellings: readonly IdSpelling[] = ["default", "colon", "tilde"];

export const namePart = /^(?!(\.\.?|__ds)$)[\w.@|+=-][\w.@|+=~:-]*$/;

interface Rules {
  /** Each UTF-8 byte of these characters becomes `marker` and two hexadecimal digits. */
  readonly escaped: RegExp;
  readonly marker: string;
  /** Any other result gets `0` and `marker` in front. */
  readonly valid: RegExp;
}

const rules: Readonly<Record<IdSpelling, Rules>> = {
  // The hash of a name ends at its first `~`. With that as the marker, all ids like `urn:ada` would share a
  // shard, and no split could part them.
  default: { escaped: /[^\w.@|+=-]+/g, marker: ":", valid: namePart },
  colon: { escaped: /[^\w.-]+/g, marker: ":", valid: /^[A-Za-z0-9]/ },
  tilde: { escaped: /[^\w.:-]+/g, marker: "~", valid: /^[A-Za-z0-9]/ },
};

/** Spells an id for the part of a name with the index `at`. Only our own logs begin with `_`. */
export function spellId(id: string, at: number, spelling: IdSpelling): string {
  const { escaped, marker, valid } = rules[spelling];
  const hex = (byte: number): string => marker + byte.toString(16).toUpperCase().padStart(2, "0");
  const part = id.replace(escaped, (run) => Array.from(new TextEncoder().encode(run), hex).join(""));
  return valid.test(part) && !(at === 0 && part.startsWith("_")) ? part : `0${marker}${part}`;
}

/** The reverse of `spellId`. Returns null for any other part, so that `ad:61` can't pass for `ada`. */
export function decodeId(part: string, at: number, spelling: IdSpelling): string | null {
  const { marker } = rules[spelling];
  const isPadded = part.startsWith(`0${marker}`) && /^..[._:~-]/.test(part);
  try {
    const id = decodeURIComponent(part.slice(isPadded ? 2 : 0).replaceAll(marker, "%"));
    return id !== "" && spellId(id, at, spelling) === part ? id : null;
  } catch {
    return null;
  }
}

/** Each id that some spelling writes as this part. */
export const idsOfPart = (part: string, at: number): readonly string[] => [
  ...new Set(idSpellings.flatMap((spelling) => decodeId(part, at, spelling) ?? [])),
];

/**
 * The newest spelling that writes this part, with the id. Returns null for `urn:ada`: `tilde` writes that
 * too, but it is far more often a name that never went through `encodeId`.
 */
export function recognizeId(part: string, at: number): { id: string; spelling: IdSpelling } | null {
  for (const spelling of idSpellings) {
    const id = decodeId(part, at, spelling);
    if (id !== null && (spelling !== "tilde" || id !== part)) return { id, spelling };
  }
  return null;
}

/** Where messages send the owner of logs in another spelling. */
export const SPELLING_STEP = 'See "Ids in log names" in CHANGELOG.md, under 0.2.0, "Upgrading".';

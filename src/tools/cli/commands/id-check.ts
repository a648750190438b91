/** The check of `timberline doctor` for ids that the usual `of` and `encodeId` would spell in another way. */

import { type IdSpelling, recognizeId, SPELLING_STEP, spellId } from "../../../client/id-spelling.ts";
import type { Timberline } from "../../../client/timberline.ts";
import { type Health, warningHealth, wellHealth } from "../../../wording/health.ts";
import { formatCount } from "../../../wording/text.ts";
import { explainError } from "../failure.ts";

/** After how many names the progress is shown again. */
const PROGRESS_NAMES = 20_000;

/** The ids that each spelling has, with the first name of each. It omits ids that all spell alike. */
type Found = Readonly<Record<IdSpelling, Map<string, string>>>;

interface IdHealth extends Health {
  /** All the ids behind a warning, for `--json`. */
  readonly ids?: Readonly<Record<IdSpelling | "both", readonly string[]>>;
}

/** Reads the names of all logs and the prefixes of all tenants. `show` gets lines of progress. */
export async function idCheck(timberline: Timberline, show: (progress: string) => void): Promise<IdHealth> {
  const found: Found = { default: new Map(), colon: new Map(), tilde: new Map() };
  let count = 0;
  try {
    for await (const name of namesIn(timberline)) {
      addIds(found, name);
      count += 1;
      if (count % PROGRESS_NAMES === 0) show(`Checked the ids in ${formatCount(count, "name")}.`);
    }
  } catch (error) {
    return warningHealth(`Skipped: the names could not be listed. ${explainError(error)}`);
  }
  return resultOf(found);
}

async function* namesIn(timberline: Timberline): AsyncGenerator<string> {
  for await (const { name } of timberline.logs()) yield name;
  for await (const { prefix } of timberline.cluster().tenants()) yield prefix;
}

function addIds(found: Found, name: string): void {
  for (const [at, part] of name.split("/").entries()) {
    const recognized = recognizeId(part, at);
    if (recognized === null) continue;
    const { id, spelling } = recognized;
    const isAlike = spelling === "default" && spellId(id, at, "colon") === part;
    if (!isAlike && !found[spelling].has(id)) found[spelling].set(id, name);
  }
}

function resultOf(found: Found): IdHealth {
  const earlier = (["colon", "tilde"] as const).filter((spelling) => found[spelling].size > 0);
  if (earlier.length === 0) return wellHealth("No log or tenant has an id in an earlier spelling.");

  const idsIn = (spelling: IdSpelling): string[] => [...found[spelling].keys()];
  const both = idsIn("default").filter((id) => earlier.some((spelling) => found[spelling].has(id)));
  const ids = { default: idsIn("default"), colon: idsIn("colon"), tilde: idsIn("tilde"), both };
  const counted = (some: readonly string[], spelling: IdSpelling): string =>
    `${formatCount(some.length, "id")}, as in ${found[spelling].get(some[0] ?? "")}`;
  const lines = [
    ...earlier.map(
      (spelling) =>
        `The earlier spelling "${spelling}" has ${counted(ids[spelling], spelling)}. ` +
        `Only code that uses withSpelling("${spelling}") finds such names by id.`,
    ),
    ids.default.length > 0 && `The default spelling has ${counted(ids.default, "default")}.`,
    both.length > 0 && `Two spellings have data for ${counted(both, "default")}.`,
    `${SPELLING_STEP} \`--json\` lists the ids.`,
    "If you took that step, or chose these names yourself, nothing is wrong.",
  ];
  return { ...warningHealth(lines.filter((line) => line !== false).join(" ")), ids };
}

/** The state of a lot, and what each release of the code shows of it. */

import { sourceKeys } from "../../../../src/handlers/rules/keys.ts";
import type { Version } from "../../cluster/ledger.ts";
import type { Random } from "../../world/random.ts";

export const HANDLER = "lots";

export interface Lot {
  /** Names the run or the repair that made this state. The initial state has 0. */
  readonly stamp: number;
  readonly [field: string]: unknown;
}

/** What differs between releases. Each number only grows. */
export interface Shape {
  readonly version: number;
  /** How many of the `hints` are no longer exposed. */
  readonly hidden: number;
  /** How many fields were added without a new version. */
  readonly added: number;
}

export const firstShape: Shape = { version: 0, hidden: 0, added: 0 };

const hints = ["hint1", "hint2", "hint3", "hint4"];

export function nextShape(random: Random, shape: Shape): Shape {
  const trait = random.pick(["version", "version", "hidden", "hidden", "added"] as const);
  return { ...shape, [trait]: shape[trait] + 1 };
}

/** Each migration swaps these two fields. So the list of one version exposes the secret of the next. */
const sidesOf = ({ version }: Shape): readonly [open: string, secret: string] =>
  version % 2 === 0 ? ["left", "right"] : ["right", "left"];

const addedFields = ({ added }: Shape): readonly string[] =>
  Array.from({ length: added }, (_, at) => `added${at}`);

export function lotOf(stamp: number, shape: Shape): Lot {
  const [open, secret] = sidesOf(shape);
  const constants = Object.fromEntries([...hints, ...addedFields(shape)].map((field) => [field, true]));
  return { stamp, version: shape.version, [open]: `bid ${stamp}`, [secret]: `secret ${stamp}`, ...constants };
}

export const exposedFields = (shape: Shape): readonly string[] => [
  "stamp",
  "version",
  sidesOf(shape)[0],
  ...hints.slice(shape.hidden),
  ...addedFields(shape),
];

export function migrationsTo(shape: Shape) {
  const step = (old: Lot): Lot => ({
    ...lotOf(old.stamp, shape),
    version: Number(old.version) + 1,
    left: old.right,
    right: old.left,
  });
  return Object.fromEntries(Array.from({ length: shape.version }, (_, from) => [from + 1, step]));
}

const stamps = new WeakMap<Uint8Array, number>();

/** The stamp of the state that a version of a log has stored. */
export function stampIn({ name, metadata }: Version): number {
  const key = sourceKeys.state(HANDLER, name);
  const value = metadata.get(key.key)?.value;
  if (value === undefined) return 0;
  const stamp = stamps.get(value) ?? JSON.parse(key.decode(value).state.json).stamp;
  stamps.set(value, stamp);
  return stamp;
}

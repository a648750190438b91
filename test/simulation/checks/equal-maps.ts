import { crc32 } from "node:zlib";
import { AFTER_KEYS, type MapView } from "../../../src/store/map/keys.ts";
import type { RaftStore } from "../../../src/store/raft-store.ts";
import { require } from "./finding.ts";

/** A scan after each entry would take most of a run. A difference lasts, so a later scan finds it too. */
const SAMPLE_EVERY = 16;

/** The replicas of one shard have equal maps at equal applied indexes, and never claim otherwise. */
export class EqualMaps {
  /** How often a map was compared with an earlier one. */
  comparisons = 0;
  /** A node that a drill has given wrong hashes. An alarm about it is true. */
  oddNode: number | null = null;
  readonly #first = new Map<number, { readonly name: string; readonly digest: number }>();
  readonly #sampledAt = new WeakMap<RaftStore, number>();

  /** Checks at some indexes only, so it is cheap enough for each step. */
  sample(name: string, store: RaftStore): void {
    const { appliedIndex, differences } = store;
    const areTrue = differences.every(({ low, high }) => low === this.oddNode || high === this.oddNode);
    require(areTrue, "no false alarm", () => `${name} has ${JSON.stringify(differences)}`);
    if (appliedIndex % SAMPLE_EVERY !== 0 || this.#sampledAt.get(store) === appliedIndex) return;
    this.#sampledAt.set(store, appliedIndex);
    this.check(name, store);
  }

  /** A node with a part of a snapshot has no map, and passes. */
  check(name: string, { map, appliedIndex }: RaftStore): void {
    if (map === null) return;
    const digest = digestOf(map);
    const first = this.#first.get(appliedIndex);
    if (first === undefined) {
      this.#first.set(appliedIndex, { name, digest });
      return;
    }
    this.comparisons += 1;
    require(digest === first.digest, "equal maps", () =>
      `${name} and ${first.name} differ at ${appliedIndex}`);
  }
}

function digestOf(map: MapView): number {
  let digest = 0;
  for (const [key, value] of map.scan("", AFTER_KEYS)) {
    digest = crc32(`${key}\n${value.length}\n`, digest);
    if (value.length > 0) digest = crc32(value, digest);
  }
  return digest;
}

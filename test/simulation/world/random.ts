import crc32 from "crc-32";
import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus";

const warmUp = 16;

/** The only source of chance in a run: the same seed gives the same numbers. */
export class Random {
  readonly #generator;

  constructor(seed: number) {
    this.#generator = xoroshiro128plus(Math.imul(seed ^ 0x5bd1e995, 0x9e3779b1));
    // Neighbouring seeds begin with similar numbers.
    for (let i = 0; i < warmUp; i++) this.#generator.next();
  }

  /** Uniform in [0, 1). */
  float(): number {
    return (this.#generator.next() >>> 0) / 0x1_0000_0000;
  }

  /** A whole number in [0, limit). */
  below(limit: number): number {
    return Math.floor(this.float() * limit);
  }

  /** A whole number in [min, max]. */
  between(min: number, max: number): number {
    return min + this.below(max - min + 1);
  }

  /** True with the given probability; draws nothing for a fault that is off. */
  chance(probability: number): boolean {
    return probability > 0 && this.float() < probability;
  }

  pick<T>(items: readonly T[]): T {
    return items[this.below(items.length)] as T;
  }
}

/** The random numbers that a seed has for one purpose. They don't depend on what else it draws. */
export const streamOf = (seed: number, name: string): Random =>
  new Random(crc32.str(name) ^ Math.imul(seed, 0x85ebca6b));

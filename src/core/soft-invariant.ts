/**
 * Soft invariants guard bookkeeping, such as counters and positions. A broken one is an error in this
 * program, but it endangers no record. So production only counts it, while tests, the simulator and local
 * clusters stop. Consensus uses `invariant`, which always stops.
 */
export const softInvariants = {
  /** How often a soft invariant was broken in this isolate. */
  broken: 0,
  areFatal: false,
};

/** Counts a false `condition`, and logs the first one. Throws instead if soft invariants are fatal. */
export function softInvariant(condition: boolean, message: string): void {
  if (condition) return;
  softInvariants.broken += 1;
  const error = new Error(`a broken invariant of Timberline: ${message}`);
  if (softInvariants.areFatal) throw error;
  if (softInvariants.broken === 1) console.error(error);
}

/** `count - amount`, which must not be negative. `what` names the count. */
export function lowered(count: number, amount: number, what: string): number {
  softInvariant(amount <= count, `${what} went below zero`);
  return count - amount;
}

/** `next`, which must not be before `position`. `what` names the position. */
export function advanced<T extends number>(position: T, next: T, what: string): T {
  softInvariant(next >= position, `${what} went back`);
  return next;
}

/**
 * Soft invariants guard bookkeeping, such as counters and positions. A violation is a bug, but it puts no
 * record at risk. So production only counts it, while tests, the simulator and local clusters stop. Consensus
 * uses `invariant` instead, which always stops.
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
  const error = new Error(`Timberline invariant violated: ${message}`);
  if (softInvariants.areFatal) throw error;
  if (softInvariants.broken === 1) console.error(error);
}

/** Returns `count - amount`, and checks that it isn't negative. `what` names the count in the error. */
export function checkedSubtract(count: number, amount: number, what: string): number {
  softInvariant(amount <= count, `${what} went below zero`);
  return count - amount;
}

/** Returns `next`, and checks that it isn't before `position`. `what` names the position in the error. */
export function checkedAdvance<T extends number>(position: T, next: T, what: string): T {
  softInvariant(next >= position, `${what} went back`);
  return next;
}

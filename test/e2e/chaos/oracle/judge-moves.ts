import type { Move } from "../history.ts";

/**
 * Checks the moves of consumers under leases: each accepted one begins where the one before it ended, so no
 * record is skipped, and no worker moves under the lease of another. Moves without an answer may have
 * happened in between.
 */
export function judgeMoves(moves: readonly Move[]): readonly string[] {
  const consumers = new Set(moves.map(({ consumer }) => consumer));
  return [...consumers].flatMap((name) => judgeConsumer(moves.filter(({ consumer }) => consumer === name)));
}

function judgeConsumer(moves: readonly Move[]): readonly string[] {
  const open = moves.filter(({ isOpen }) => isOpen);
  const accepted = moves.filter(({ version }) => version !== null);
  const inOrder = accepted.toSorted((a, b) => (a.version ?? 0) - (b.version ?? 0));
  return inOrder.flatMap(({ consumer, from, to }, nth) => {
    const before = inOrder[nth - 1]?.to ?? 0;
    const isExplained = from === before || (from > before && open.some((move) => move.to === from));
    return isExplained ? [] : [`${consumer}: it moved from ${from} to ${to}, and was at ${before}`];
  });
}

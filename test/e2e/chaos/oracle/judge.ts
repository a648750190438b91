/**
 * The chaos oracle. It is a pure function of what the clients saw, so a saved history can be checked again
 * with `--judge`.
 */

import type { History } from "../history.ts";
import { judgeAppends } from "./judge-appends.ts";
import { judgeFollows } from "./judge-follows.ts";
import { judgeMoves } from "./judge-moves.ts";
import { judgeOrder } from "./judge-order.ts";

/** Checks all that clients saw. Returns the findings. */
export function judge(history: History): readonly string[] {
  const { logs, closed, appends, follows, reads, moves, faults } = history;
  return [
    ...faults,
    ...judgeAppends(appends, logs),
    ...judgeOrder(appends, reads, logs),
    ...judgeFollows(follows, logs, new Set(closed)),
    ...judgeMoves(moves),
  ];
}

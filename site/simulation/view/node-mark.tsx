import type { Server } from "../world/server.ts";
import { options } from "../world/world.ts";
import { type Point, RADIUS } from "./places.ts";
import { roleOf } from "./words.ts";

/** The longest time that a node waits for its leader, ms. */
const timeoutMaxMs = 2 * options.electionTimeoutMs;

/** How much is left of the time that a node waits for its leader: a part of 1. A leader waits for none. */
function patienceOf({ state, clock }: Server): number {
  if (state === null) return 0;
  if (state.role.name === "leader") return 1;
  return Math.max(0, state.electionDeadline - clock.now()) / timeoutMaxMs;
}

/** A node, in the colour of its term. The ring is its timer: when it is empty, the node asks for votes. */
export function NodeMark({ server, place }: { readonly server: Server; readonly place: Point }) {
  const { id, state } = server;
  const term = state?.currentTerm ?? server.disk.hardState.currentTerm;
  const role = state?.role.name ?? "down";
  return (
    <g class={`node ${role} term-${term % 6}`} transform={`translate(${place.x} ${place.y})`}>
      <circle class="body" r={RADIUS} />
      <circle
        class="timer"
        r={RADIUS}
        pathLength={1}
        stroke-dasharray={`${patienceOf(server)} 1`}
        transform="rotate(-90)"
      />
      <text class="number" dy="-0.05em">
        {id}
      </text>
      <text class="term" dy="1.5em">
        term {term}
      </text>
      <text class="role" y={RADIUS + 18}>
        {roleOf(server)}
      </text>
    </g>
  );
}

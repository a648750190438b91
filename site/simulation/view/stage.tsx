import type { Action } from "../world/action.ts";
import { CLIENT } from "../world/mail.ts";
import type { World } from "../world/world.ts";
import { FlightMark } from "./flight-mark.tsx";
import { LinkLine } from "./link-line.tsx";
import { NodeMark } from "./node-mark.tsx";
import { heightFor, placeOf, WIDTH } from "./places.ts";

interface StageProps {
  readonly world: World;
  readonly act: (action: Action) => void;
}

/** The nodes, the client in their middle, and what is on its way between them. */
export function Stage({ world, act }: StageProps) {
  const { servers, network, now, committed } = world;
  const size = servers.length;
  const places = [CLIENT, ...servers.map(({ id }) => id)];
  const links = places.flatMap((a) => places.filter((b) => b > a).map((b) => [a, b] as const));
  const client = placeOf(CLIENT, size);
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset can't be in a picture.
    <svg class="stage" viewBox={`0 0 ${WIDTH} ${heightFor(size)}`} role="group" aria-label="Nodes and links">
      {links.map(([a, b]) => (
        <LinkLine key={`${a}-${b}`} {...{ a, b, size, act }} isCut={network.isCut(a, b)} />
      ))}
      {[...network.flights].map((flight) => (
        <FlightMark key={flight.id} {...{ flight, size, now }} committed={committed.length} />
      ))}
      <g class="client" transform={`translate(${client.x} ${client.y})`}>
        <rect x={-26} y={-15} width={52} height={30} rx={4} />
        <text dy="0.35em">client</text>
      </g>
      {servers.map((server) => (
        <NodeMark key={server.id} server={server} place={placeOf(server.id, size)} />
      ))}
    </svg>
  );
}

import type { Flight } from "../world/network.ts";
import { labelOf } from "./mark.ts";
import { MARK_HEIGHT, positionOf, widthOf } from "./places.ts";

interface FlightMarkProps {
  readonly flight: Flight;
  readonly size: number;
  readonly now: number;
  readonly committed: number;
}

/** A message on its way. What it says stands in the lines beside the picture too. */
export function FlightMark({ flight, size, now, committed }: FlightMarkProps) {
  const { mail, lostAt } = flight;
  const label = lostAt === null ? labelOf(mail, committed) : "×";
  const { x, y } = positionOf(flight, label, size, now);
  const width = widthOf(label);
  const kind = lostAt !== null ? "lost" : `term-${"term" in mail ? mail.term % 6 : "none"}`;
  return (
    <g class={`flight ${kind}`} transform={`translate(${x} ${y})`}>
      {label === "" ? (
        <circle r={4} />
      ) : (
        <>
          <rect x={-width / 2} y={-MARK_HEIGHT / 2} width={width} height={MARK_HEIGHT} rx={MARK_HEIGHT / 2} />
          <text dy="0.35em">{label}</text>
        </>
      )}
    </g>
  );
}

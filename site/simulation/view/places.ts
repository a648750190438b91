import type { NodeId } from "../../../src/raft/types.ts";
import { CLIENT } from "../world/mail.ts";
import type { Flight } from "../world/network.ts";

/** The size of a node in the picture. */
export const RADIUS = 36;

export const WIDTH = 440;

/** How far the nodes are from the client. */
const DISTANCE = 160;

export interface Point {
  readonly x: number;
  readonly y: number;
}

const centre: Point = { x: WIDTH / 2, y: DISTANCE + RADIUS + 6 };

/** The client is in the middle, and the nodes stand around it, the first at the top. */
export function placeOf(id: NodeId, size: number): Point {
  if (id === CLIENT) return centre;
  const angle = (2 * Math.PI * (id - 1)) / size - Math.PI / 2;
  return { x: centre.x + DISTANCE * Math.cos(angle), y: centre.y + DISTANCE * Math.sin(angle) };
}

/** The height of the picture: there are words below the lowest node. */
export const heightFor = (size: number): number => placeOf(Math.ceil((size + 1) / 2), size).y + RADIUS + 30;

/** The size of a message in the picture, by what stands on it. */
export const widthOf = (label: string): number => 12 + 7 * label.length;

export const MARK_HEIGHT = 20;

/** Where mail is now, or where it was lost. It leaves and arrives beside a place, and covers nothing there. */
export function positionOf(flight: Flight, label: string, size: number, now: number): Point {
  const { from, to, leftAt, arrivesAt, lostAt } = flight;
  const [a, b] = [placeOf(from, size), placeOf(to, size)];
  const [dx, dy] = [b.x - a.x, b.y - a.y];
  const length = Math.hypot(dx, dy);
  const reach = (Math.abs(dx) * widthOf(label) + Math.abs(dy) * MARK_HEIGHT) / 2 / length;
  const [begin, end] = [edgeOf(from) + reach, length - edgeOf(to) - reach];
  const time = Math.min(1, ((lostAt ?? now) - leftAt) / (arrivesAt - leftAt));
  const part = (begin + (end - begin) * time) / length;
  return { x: a.x + dx * part, y: a.y + dy * part };
}

const edgeOf = (id: NodeId): number => (id === CLIENT ? 18 : RADIUS + 2);

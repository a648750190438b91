import type { NodeId } from "../../src/raft/types.ts";
import { textOf } from "./appends.ts";
import { CLIENT, type Flight, type Mail } from "./network.ts";
import type { Server } from "./server.ts";
import { type Action, options, type World } from "./world.ts";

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
  const client = pointOf(CLIENT, size);
  return (
    // biome-ignore lint/a11y/useSemanticElements: a fieldset can't be in a picture.
    <svg class="stage" viewBox={`0 0 ${WIDTH} ${heightFor(size)}`} role="group" aria-label="Nodes and links">
      {links.map(([a, b]) => (
        <LinkLine key={`${a}-${b}`} a={a} b={b} size={size} act={act} isCut={network.isCut(a, b)} />
      ))}
      {[...network.flights].map((flight) => (
        <FlightMark key={flight.id} flight={flight} size={size} now={now} committed={committed.length} />
      ))}
      <g class="client" transform={`translate(${client.x} ${client.y})`}>
        <rect x={-26} y={-15} width={52} height={30} rx={4} />
        <text dy="0.35em">client</text>
      </g>
      {servers.map((server) => (
        <NodeMark key={server.id} server={server} point={pointOf(server.id, size)} />
      ))}
    </svg>
  );
}

/** The longest time that a node waits for its leader. */
const timeoutMaxMs = 2 * options.electionTimeoutMs;

/** The share of its election timeout that a node has left, from 0 to 1. A leader waits for none. */
function timeoutLeft({ state, clock }: Server): number {
  if (state === null) return 0;
  if (state.role.name === "leader") return 1;
  return Math.max(0, state.electionDeadline - clock.now()) / timeoutMaxMs;
}

/** A node, in the colour of its term. The ring is its timer: when it is empty, the node asks for votes. */
function NodeMark({ server, point }: { readonly server: Server; readonly point: Point }) {
  const { id, state } = server;
  const term = state?.currentTerm ?? server.disk.written.hardState.currentTerm;
  const role = state?.role.name ?? "down";
  return (
    <g class={`node ${role} term-${term % 6}`} transform={`translate(${point.x} ${point.y})`}>
      <circle class="body" r={RADIUS} />
      <circle
        class="timer"
        r={RADIUS}
        pathLength={1}
        stroke-dasharray={`${timeoutLeft(server)} 1`}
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

const roles = {
  follower: "follows",
  "pre-candidate": "asks",
  candidate: "campaigns",
  leader: "leads",
} as const;

/** What a node does, in a word or two. */
export const roleOf = ({ state }: Server): string => (state === null ? "is down" : roles[state.role.name]);

interface LinkLineProps {
  readonly a: NodeId;
  readonly b: NodeId;
  readonly size: number;
  readonly isCut: boolean;
  readonly act: (action: Action) => void;
}

/** A link between two places. A click, Enter or the space bar cuts it, or lets it work again. */
function LinkLine({ a, b, size, isCut, act }: LinkLineProps) {
  const [from, to] = [pointOf(a, size), pointOf(b, size)];
  const ends = { x1: from.x, y1: from.y, x2: to.x, y2: to.y };
  const name = `Link between ${a === CLIENT ? "the client" : `node ${a}`} and node ${b}`;
  const toggle = (): void => act({ kind: isCut ? "heal" : "cut", between: [a], and: [b] });
  const onKey = (event: KeyboardEvent): void => {
    if (event.key !== "Enter" && event.key !== " ") return;
    event.preventDefault();
    toggle();
  };
  // `tabindex`, because in a picture the names of attributes depend on the case.
  return (
    <g
      class={isCut ? "link cut" : "link"}
      role="switch"
      tabindex={0}
      aria-checked={!isCut}
      aria-label={name}
      onClick={toggle}
      onKeyDown={onKey}
    >
      <title>{isCut ? "Let this link work again" : "Cut this link"}</title>
      <line class="touch" {...ends} />
      <line {...ends} />
    </g>
  );
}

interface FlightMarkProps {
  readonly flight: Flight;
  readonly size: number;
  readonly now: number;
  readonly committed: number;
}

/** A message on its way. The lines beside the picture say the same. */
function FlightMark({ flight, size, now, committed }: FlightMarkProps) {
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

/**
 * Whether mail brings nothing new: heartbeats and their answers. `committed` counts the entries that are
 * committed.
 */
export function isRoutine(mail: Mail, committed: number): boolean {
  if (mail.type === "AppendEntries") return mail.entries.length === 0;
  return mail.type === "AppendEntriesAccepted" && mail.matchIndex <= committed;
}

/** The label of a message in the picture. Empty: it is drawn as a dot. */
function labelOf(mail: Mail, committed: number): string {
  if (isRoutine(mail, committed)) return "";
  switch (mail.type) {
    case "Append":
      return mail.text;
    case "Reply":
      return { appended: "✓", "not-leader": "not me", superseded: "gone" }[mail.reply.kind];
    case "AppendEntries":
      return mail.entries.map((entry) => textOf(entry) ?? "–").join("");
    case "AppendEntriesAccepted":
      return "✓";
    case "PreVote":
      return "would you?";
    case "RequestVote":
      return "vote?";
    case "PreVoteResponse":
    case "RequestVoteResponse":
      return mail.granted ? "yes" : "no";
    default:
      return "no";
  }
}

/** The size of a node in the picture. */
const RADIUS = 36;

const WIDTH = 440;

/** How far the nodes are from the client. */
const DISTANCE = 160;

interface Point {
  readonly x: number;
  readonly y: number;
}

const centre: Point = { x: WIDTH / 2, y: DISTANCE + RADIUS + 6 };

/** The client is in the middle, and the nodes stand around it, the first at the top. */
function pointOf(id: NodeId, size: number): Point {
  if (id === CLIENT) return centre;
  const angle = (2 * Math.PI * (id - 1)) / size - Math.PI / 2;
  return { x: centre.x + DISTANCE * Math.cos(angle), y: centre.y + DISTANCE * Math.sin(angle) };
}

/** The height of the picture: there are words below the lowest node. */
const heightFor = (size: number): number => pointOf(Math.ceil((size + 1) / 2), size).y + RADIUS + 30;

/** The size of a message in the picture, by its label. */
const widthOf = (label: string): number => 12 + 7 * label.length;

const MARK_HEIGHT = 20;

/**
 * Where mail is now, or where it was lost. It leaves and arrives beside a place, and covers nothing there.
 */
function positionOf(flight: Flight, label: string, size: number, now: number): Point {
  const { from, to, leftAt, arrivesAt, lostAt } = flight;
  const [a, b] = [pointOf(from, size), pointOf(to, size)];
  const [dx, dy] = [b.x - a.x, b.y - a.y];
  const length = Math.hypot(dx, dy);
  const reach = (Math.abs(dx) * widthOf(label) + Math.abs(dy) * MARK_HEIGHT) / 2 / length;
  const [begin, end] = [edgeOf(from) + reach, length - edgeOf(to) - reach];
  const time = Math.min(1, ((lostAt ?? now) - leftAt) / (arrivesAt - leftAt));
  const part = (begin + (end - begin) * time) / length;
  return { x: a.x + dx * part, y: a.y + dy * part };
}

const edgeOf = (id: NodeId): number => (id === CLIENT ? 18 : RADIUS + 2);

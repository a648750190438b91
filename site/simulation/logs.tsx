import type { Entry } from "../../src/raft/types.ts";
import { textOf } from "./appends.ts";
import type { Client } from "./client.ts";
import type { Server } from "./server.ts";
import { roleOf } from "./stage.tsx";
import type { Action, World } from "./world.ts";

/** How many entries of a log are shown: the last ones, the same for all nodes. */
const ENTRIES = 8;

interface LogsProps {
  readonly world: World;
  readonly act: (action: Action) => void;
}

/** What each node has in its log, and what the client knows, with the buttons that change something there. */
export function Logs({ world, act }: LogsProps) {
  return (
    <ul class="logs">
      <ClientRow client={world.client} append={() => act({ kind: "append" })} />
      {world.servers.map((server) => (
        <ServerRow key={server.id} world={world} server={server} act={act} />
      ))}
    </ul>
  );
}

function ClientRow({ client, append }: { readonly client: Client; readonly append: () => void }) {
  return (
    <li>
      <div class="who">
        <strong>Client</strong>
        <span>{client.open === null ? "has all its answers" : "waits for an answer"}</span>
      </div>
      <ol class="entries" aria-label="Records of the client">
        {client.records.slice(-ENTRIES).map(({ seq, text, position }) => (
          <li key={seq} class={position === null ? "written" : "committed"}>
            {text}
            <small>{position === null ? "?" : `#${position}`}</small>
            <span class="unseen">
              {position === null ? ", not known if it is in the log" : ", in the log"}
            </span>
          </li>
        ))}
      </ol>
      <button type="button" onClick={append}>
        Append
      </button>
    </li>
  );
}

interface ServerRowProps extends LogsProps {
  readonly server: Server;
}

function ServerRow({ world, server, act }: ServerRowProps) {
  const { id, state, disk, clock } = server;
  const from = Math.max(ENTRIES, ...world.servers.map(({ disk }) => disk.log.length)) - ENTRIES;
  const crash = (): void => act({ kind: state === null ? "start" : "crash", node: id });
  return (
    <li class={state === null ? "down" : undefined}>
      <div class="who">
        <strong>Node {id}</strong>
        <span>
          {roleOf(server)}
          {state !== null && `, ${voteOf(server)}`}
        </span>
      </div>
      <ol class="entries" aria-label={`Log of node ${id}`}>
        {disk.log.slice(from).map((entry) => (
          <EntryChip key={entry.index} entry={entry} standing={standingOf(entry, server, world)} />
        ))}
        {world.droppedAt(id).map((entry) => (
          <EntryChip key={`dropped ${entry.index}`} entry={entry} standing="dropped" />
        ))}
      </ol>
      <select
        aria-label={`Clock of node ${id}`}
        value={clock.rate}
        onChange={({ currentTarget }) => act({ kind: "skew", node: id, rate: Number(currentTarget.value) })}
      >
        <option value={0.125}>clock slow</option>
        <option value={1}>clock right</option>
        <option value={8}>clock fast</option>
      </select>
      <button type="button" onClick={crash}>
        {state === null ? "Start" : "Crash"}
        <span class="unseen"> node {id}</span>
      </button>
    </li>
  );
}

/** The vote of a node in its term. */
function voteOf({ disk }: Server): string {
  const { votedFor } = disk.written.hardState;
  return votedFor === null ? "no vote yet" : `voted for ${votedFor}`;
}

type Standing = "committed" | "written" | "dropped";

/**
 * The state of an entry as the node knows it. A node that is down knows nothing, so it shows the true state.
 */
function standingOf({ index, term }: Entry, { state }: Server, { committed }: World): Standing {
  const isCommitted = state === null ? committed[index - 1]?.term === term : index <= state.commitIndex;
  return isCommitted ? "committed" : "written";
}

const standings: Readonly<Record<Standing, string>> = {
  committed: "committed",
  written: "not known as committed",
  dropped: "dropped",
};

function EntryChip({ entry, standing }: { readonly entry: Entry; readonly standing: Standing }) {
  const text = textOf(entry);
  return (
    <li class={`${standing} term-${entry.term % 6}`}>
      {text ?? <span aria-hidden="true">–</span>}
      <small aria-hidden="true">{entry.term}</small>
      <span class="unseen">
        {text === null && "No record"}, term {entry.term}, {standings[standing]}
      </span>
    </li>
  );
}

// What a member of the old shard gives to a node of the new one (decision 25): a snapshot
// (`raft/snapshot.ts`) whose base is the step `planned`, and then the entries up to the step `split`.
//
// A source keeps nothing in memory. Every member holds its log from that base on (`Splits.heldIndex`), so
// any of them can answer any pull.

import type { Split } from "../../log/splits.ts";
import { isInheritedBy } from "../../log/state-machine/split.ts";
import type { PulledPart, PullQuery } from "../../protocol/transport/requests.ts";
import { decodeConfiguration } from "../../raft/configuration.ts";
import { FIRST_FORMAT } from "../../raft/format.ts";
import { snapshotChecksum } from "../../raft/messages.ts";
import { type Index, toIndex } from "../../raft/types.ts";
import { scanChunk } from "../../store/chunks.ts";
import type { NodeDeps } from "../host.ts";

type Deps = Pick<NodeDeps, "raft" | "storage" | "splits" | "options">;

const nothing: PulledPart = { kind: "entries", entries: [], leader: null, format: FIRST_FORMAT };

/** Answers from the committed state, which must be readable. */
export function answerPull(deps: Deps, { at, place }: PullQuery): PulledPart {
  const { raft, storage, splits } = deps;
  const { appliedIndex } = storage;
  const split = splits.all.find((one) => one.at === at);
  // A member that has not applied the plan may just be lagging, so it must not make the node give up.
  if (split === undefined || appliedIndex < split.steps.planned) return nothing;
  const { steps } = split;
  if (steps.cancelled <= appliedIndex) return { kind: "over" };
  // Every scan ended before the step `split`, so a node that scans afterwards has lost its storage. It may
  // have voted in the new shard. Besides, its chunks would have changes that the new shard must never see.
  if (typeof place === "string")
    return steps.split <= appliedIndex ? { kind: "over" } : chunkAt(deps, split, place);
  if (steps.released <= appliedIndex) return { kind: "released", term: raft.state.currentTerm };
  return entriesAfter(deps, split, place);
}

function chunkAt({ storage, splits, options }: Deps, { at, steps }: Split, start: string): PulledPart {
  const term = storage.term(steps.planned);
  // This member has ended its hold and then restarted. It has yet to apply the step that ended it.
  if (term === null) return nothing;
  const { appliedIndex } = storage;
  const { map } = storage.committed;
  const isInherited = isInheritedBy({ from: at, until: splits.slotsAt(steps.planned).until }, map);
  const chunk = scanChunk({ map, appliedIndex }, start, options.store.chunkBytes, isInherited);
  const base = { index: steps.planned, term, configuration: null };
  return { kind: "chunk", base, chunk, checksum: snapshotChecksum(base, chunk) };
}

function entriesAfter({ storage, options }: Deps, { steps, leader }: Split, after: Index): PulledPart {
  const end = toIndex(Math.min(storage.appliedIndex, steps.split));
  if (after >= end || after < storage.store.log.compacted.index) return nothing;
  const entries = storage.entries(toIndex(after + 1), end, options.appendBytesMax);
  const configuration = storage.configuration(end);
  const format = configuration === null ? FIRST_FORMAT : decodeConfiguration(configuration.data).format;
  return { kind: "entries", entries, leader: entries.at(-1)?.index === steps.split ? leader : null, format };
}

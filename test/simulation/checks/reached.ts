import { APP_SNAPSHOT_KEY, CONSUMER_PREFIX } from "../../../src/log/metadata.ts";
import { isDeletable } from "../clients/log-names.ts";
import type { Coverage } from "../world/trace.ts";
import { hasPassedOn } from "./consumers.ts";
import type { Replay } from "./replay.ts";
import type { ReplayedIncarnation } from "./replayed-incarnation.ts";

/** Counts the states of logs that are worth reaching. */
export function countReached(replay: Replay, coverage: Coverage): void {
  for (const incarnation of [...replay.names.values()].flat())
    for (const what of deedsOf(incarnation)) coverage.count(`reached: ${what}`);
  for (const incarnations of replay.names.values())
    for (const [at, incarnation] of incarnations.entries()) {
      if (incarnation.metadataEntries.some(({ index }) => replay.dropped.has(index)))
        coverage.count("reached: a removed key was forgotten");
      if (!replay.dropped.has(incarnation.endedAt)) continue;
      coverage.count("reached: a deleted log was forgotten");
      if (at < incarnations.length - 1) coverage.count("reached: a forgotten name was used again");
    }
}

function deedsOf(incarnation: ReplayedIncarnation): readonly string[] {
  const { source, state, name, metadataEntries } = incarnation;
  const consumers = new Set(
    metadataEntries.map(({ key }) => key).filter((key) => key.startsWith(CONSUMER_PREFIX)),
  );
  const isForkedInside = source !== null && source.segmentStart(state.start) < state.start;
  return [
    ...incarnation.segments.map(() => "records were archived"),
    ...(isForkedInside ? ["a log was forked inside a segment"] : []),
    ...(source === null ? [] : ["a log was forked"]),
    ...(source?.source === undefined || source.source === null ? [] : ["a fork was forked"]),
    ...(source !== null && source.endedAt < incarnation.endedAt ? ["a fork outlived its source"] : []),
    ...([...consumers].some((key) => hasPassedOn(incarnation, key))
      ? ["a lease passed to another holder"]
      : []),
    ...(metadataEntries.some(({ key }) => key === APP_SNAPSHOT_KEY)
      ? ["an application saved its state"]
      : []),
    ...(state.closed ? ["a log was closed"] : []),
    ...(!isDeletable(name) && Number.isFinite(incarnation.endedAt) ? ["a log's time was over"] : []),
    ...(!isDeletable(name) && state.earliest > state.start ? ["records were not retained any more"] : []),
  ];
}

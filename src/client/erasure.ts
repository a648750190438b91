import { aName, aSignal, checkedOptions } from "./arguments.ts";
import type { Connection } from "./connection.ts";
import type { Signalled } from "./options.ts";

/**
 * Selects what to erase. Give exactly one of `log` and `prefix`.
 *
 * An erasure works on a full cluster and during a split. It waits while a backup holds the outputs between
 * shards, for at most two minutes each time. It fails if the prefix keeps getting new logs. A dead letter
 * that you retry during the erasure counts as a new output, so erase again afterwards.
 */
export interface EraseOptions extends Signalled {
  /** The name of one log. @default the logs of `prefix` */
  readonly log?: string | undefined;
  /** All logs whose names begin with this. It must end with a separator such as `/`. @default only `log` */
  readonly prefix?: string | undefined;
}

/** What an erasure has done, and what it has left. */
export interface Erased {
  /** How many logs were deleted. This is too low if a response was lost. */
  readonly logs: number;
  /** About how many outputs of the erased logs still wait for other logs. They are kept. */
  readonly keptOutputs: number;
  /** Some forks that were not selected. They keep erased records until you erase them too. */
  readonly forks: readonly string[];
  /**
   * Other spellings of the name or the prefix that have logs, such as `users/a:3Ab/` for `users/a:b/`. Those
   * logs are kept. If you forgot `encodeId`, they are the ones that you meant.
   */
  readonly escaped: readonly string[];
}

/** Sends requests until the erasure is complete. */
export async function runErasure(connection: Connection, options: EraseOptions): Promise<Erased> {
  const { log, prefix, signal } = checkedOptions(options, { log: aName, prefix: aName, signal: aSignal });
  let all: Erased = { logs: 0, keptOutputs: 0, forks: [], escaped: [] };
  let cursor: string | undefined;
  do {
    // Once a request has erased a part, a later refusal must not suggest that nothing happened.
    const history = { isUncertain: cursor !== undefined };
    const request = { json: { log, prefix, cursor }, signal, history, isRepeatable: true };
    const part = await connection.ask<Erased & { readonly cursor: string | null }>("POST", "erase", request);
    const forks = [...new Set([...all.forks, ...part.forks])];
    const escaped = [...new Set([...all.escaped, ...part.escaped])];
    all = { logs: all.logs + part.logs, keptOutputs: all.keptOutputs + part.keptOutputs, forks, escaped };
    cursor = part.cursor ?? undefined;
  } while (cursor !== undefined);
  return all;
}

/** What the handlers of the chaos Worker and their oracle agree on. */

/** The patterns of the handlers, by their names. The second one handles what the first one emits. */
export const chain = { first: "*/*", second: "first/*/*" };

/** The logs that a handler emits to, for the `log` of some seed. Their names spread them over shards. */
export function targetsOf(handler: string, log: string): readonly string[] {
  const [seed] = /seed\d+/.exec(log) ?? [];
  return seed === undefined ? [] : ["a", "b", "c"].map((name) => `${handler}/${seed}/${name}`);
}

/** Only these records may become dead letters. So the outputs of all others must be in order. */
export const isFragile = (seq: number): boolean => seq % 31 === 7;

/** The text of an emitted record, as JSON. */
export interface Output {
  /** The input's log and position. */
  readonly log: string;
  readonly seq: number;
  readonly attempts: number;
  /** Random, and the same for all outputs of one call. */
  readonly call: string;
  /** The call has emitted `count` outputs, and `nth` of them before this one. */
  readonly nth: number;
  readonly count: number;
}

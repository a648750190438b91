import type { Plan } from "../world/plan.ts";

/** A change of one text in the source. */
export interface Edit {
  readonly file: string;
  /** Occurs exactly once in the file. */
  readonly original: string;
  readonly fault: string;
}

/** A known fault. */
export interface Mutant extends Edit {
  readonly name: string;
  /** More edits, for a fault that gets through only if several barriers fail. */
  readonly also?: readonly Edit[];
  /**
   * For a rare fault: whether the simulator has a good chance to find it by this plan. The search skips other
   * seeds.
   */
  readonly suits?: (plan: Plan) => boolean;
}

/** Whether much is committed: the network is fast and loses little, and the nodes refuse little. */
export const isLively = ({ network, options, clients }: Plan): boolean =>
  network.loss < 0.1 &&
  network.latencyMsMax < 0.2 * options.electionTimeoutMs &&
  clients.thinkMsMax < options.electionTimeoutMs &&
  options.requestsMax > 3 &&
  options.uncommittedBytesMax > 200;

export const hasForks = (plan: Plan): boolean => isLively(plan) && plan.clients.forkers > 1;

/** Whether nodes get snapshots, in many chunks. */
export const hasSnapshots = (plan: Plan): boolean =>
  isLively(plan) &&
  plan.nodes > 1 &&
  plan.options.store.catchUpMax.rows <= 4 &&
  plan.options.store.chunkBytes <= 600;

export const hasSegments = (plan: Plan): boolean =>
  isLively(plan) && plan.options.archive.rule.afterBytes === 1 && plan.options.archive.segmentBytes === 1;

/**
 * A known fault in code that the simulator does not run, or reaches only once in many thousand seeds. So
 * tests must find it.
 */
export interface TestedMutant extends Mutant {
  /** The file of these tests, and a part of their names. */
  readonly tests: string;
  readonly named: string;
}

/** Faults that the tests of one file must find. */
export const foundBy = (tests: string, mutants: readonly Omit<TestedMutant, "tests">[]): TestedMutant[] =>
  mutants.map((mutant) => ({ ...mutant, tests }));

import { type Bounds, none } from "./bounds.ts";

/** One exploration: its start and its bounds. */
export interface Scenario {
  readonly name: string;
  /** A key of `starts`. */
  readonly start: string;
  readonly bounds: Bounds;
}

/**
 * Each one goes far in one direction, because all directions together have too many states. The smallest come
 * first.
 */
export const scenarios: readonly Scenario[] = [
  {
    name: "a term whose leader dies or loses state",
    start: "empty",
    bounds: { ...none, terms: 1, timeouts: 2, crashes: 1, proposals: 1 },
  },
  {
    name: "a proposal and its heartbeats",
    start: "empty",
    bounds: { ...none, terms: 1, timeouts: 1, heartbeats: 1, proposals: 1 },
  },
  {
    name: "a proposal across two terms",
    start: "empty",
    bounds: { ...none, terms: 2, timeouts: 2, proposals: 1 },
  },
  {
    name: "two elections and a crash",
    start: "empty",
    bounds: { ...none, terms: 2, timeouts: 2, crashes: 1 },
  },
  {
    name: "a read across two terms",
    start: "empty",
    bounds: { ...none, terms: 2, timeouts: 2, reads: 1 },
  },
  {
    name: "three elections",
    start: "empty",
    bounds: { ...none, terms: 3, timeouts: 3 },
  },
  {
    name: "a message that arrives twice",
    start: "empty",
    bounds: { ...none, terms: 2, timeouts: 2, proposals: 1, duplicates: 1 },
  },
  {
    name: "a leader that wakes, and maybe loses state and resumes its term",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 2, crashes: 1 },
  },
  {
    name: "a read that wakes a leader, and one after a crash",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, reads: 2, crashes: 1 },
  },
  {
    name: "a leader that wakes while another one is elected",
    start: "asleep",
    bounds: { ...none, terms: 2, timeouts: 1, proposals: 1, crashes: 1 },
  },
  {
    name: "a cluster that falls asleep, with all members or without one",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 1, rests: 2 },
  },
  {
    name: "work that cancels an attempt to sleep, whose answers arrive during the next one",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 1, reads: 1, rests: 2 },
  },
  {
    name: "an absent member that is probed while the others work and sleep",
    start: "asleep-without-one",
    bounds: { ...none, terms: 1, timeouts: 0, heartbeats: 1, proposals: 1, rests: 1 },
  },
  {
    name: "calls that fail while a cluster falls asleep, and a crash",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, reads: 1, rests: 1, failedCalls: 1, heartbeats: 1, crashes: 1 },
  },
  {
    name: "an absent member that campaigns while the others sleep, and a crash",
    start: "asleep-without-one",
    bounds: { ...none, terms: 2, timeouts: 1, rests: 1, crashes: 1 },
  },
  {
    name: "an absent member with a higher term",
    start: "absent-in-higher-term",
    bounds: { ...none, terms: 3, timeouts: 2 },
  },
  {
    name: "a read and an election while a member is absent",
    start: "asleep-without-one",
    bounds: { ...none, terms: 2, timeouts: 1, reads: 1 },
  },
  {
    name: "a follower that commits, and a crash",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 2, delegations: 1, crashes: 1 },
  },
  {
    name: "a follower that commits, and a read",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 1, delegations: 1, reads: 1 },
  },
  {
    name: "a read that writes and a follower that commits, while another leader is elected",
    start: "asleep",
    bounds: { ...none, terms: 2, timeouts: 1, writingReads: 1, delegations: 1 },
  },
  {
    name: "a transaction that a follower commits, and a crash",
    start: "asleep",
    bounds: { ...none, terms: 1, timeouts: 0, transactions: 1, delegations: 1, crashes: 1 },
  },
  {
    name: "a transaction that replaces another, and a crash",
    start: "rival-transactions",
    bounds: { ...none, terms: 4, timeouts: 1, crashes: 1 },
  },
  {
    name: "a transaction while another leader is elected",
    start: "asleep",
    bounds: { ...none, terms: 2, timeouts: 1, transactions: 1, crashes: 1 },
  },
  {
    name: "a snapshot while the map changes and the log is compacted",
    start: "needs-snapshot",
    bounds: { ...none, terms: 1, timeouts: 0, proposals: 2, compactions: 1 },
  },
  {
    name: "a snapshot whose receiver becomes absent, so that a second one overtakes it",
    start: "needs-snapshot",
    bounds: { ...none, terms: 1, timeouts: 0, heartbeats: 2, rests: 1, compactions: 1 },
  },
  {
    name: "half a map under a new leader, and a crash",
    start: "half-installed",
    bounds: { ...none, terms: 2, timeouts: 1, crashes: 1 },
  },
  {
    name: "a snapshot while another leader is elected",
    start: "needs-snapshot",
    bounds: { ...none, terms: 2, timeouts: 1, proposals: 1 },
  },
  {
    name: "after figure 7",
    start: "figure-7",
    bounds: { ...none, terms: 3, timeouts: 1, proposals: 1 },
  },
  {
    name: "after figure 8 (b)",
    start: "figure-8",
    bounds: { ...none, terms: 5, timeouts: 2 },
  },
];

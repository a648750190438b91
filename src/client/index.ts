/**
 * The entry point of `timberline/client`: for Node, Deno, Bun, Workers and web pages.
 * @module timberline/client
 */

export type { Retention } from "../log/settings.ts";
export type { Appended, AppendOptions } from "./appending.ts";
export type { RecordPosition } from "./backlog.ts";
export type { CallOptions, DeclaredHandler, StateAtPosition } from "./calls.ts";
export type { Change, ChangesOptions } from "./changes.ts";
export type {
  Cluster,
  InShard,
  Leadership,
  Limits,
  MembersChange,
  MembersChanged,
  Purged,
  SplitPlanned,
  Tenant,
} from "./cluster.ts";
export type {
  AccountLimit,
  BackupStatus,
  ClusterConfiguration,
  ClusterMember,
  ClusterStatus,
  MemberReplacement,
  RefusedWrites,
  Region,
  ReplicaComparison,
  ShardOverload,
  ShardSplit,
  ShardSummary,
} from "./cluster-status.ts";
export type { LogRecord, RecordInput, Snapshot, SnapshotInput } from "./codec.ts";
export type { Consumer, ConsumerChange, ConsumerState } from "./consumer.ts";
export type { ConsumeOptions, Consumption } from "./consumption.ts";
export type { Erased, EraseOptions } from "./erasure.ts";
export type { Problem, ProblemKind } from "./errors.ts";
export { isProblem, OutcomeUnknownError, TimberlineError } from "./errors.ts";
export type {
  DeadLetter,
  DeadLetterOptions,
  FireTimersOptions,
  Handler,
  PendingOutput,
  ReplayCount,
  ReplayOptions,
  TimerOptions,
  WaitingTimer,
} from "./handler.ts";
export type {
  FailedCall,
  HandlerActivity,
  HandlerError,
  HandlerLog,
  HandlerStatus,
  HandlerSummary,
  HeldBack,
  OverdueTimer,
  RecordActivity,
  SlowLog,
} from "./handler-status.ts";
export type { IdSpelling } from "./id-spelling.ts";
export type { TailOptions } from "./live-reader.ts";
export type { ForkOptions, Log, LogChanged, SnapshotOptions, SnapshotSaved } from "./log.ts";
export { defineLog, encodeId, type LogDefinition, type LogFamily, withSpelling } from "./log-definition.ts";
export type { LogCreated, LogDescription, LogSettings } from "./log-description.ts";
export type { Attempt, Duration, Signalled, TimberlineOptions, TokenSource, TrimOptions } from "./options.ts";
export type { Producer, ProducerOptions } from "./producer.ts";
export type {
  FromSnapshot,
  Page,
  PageOptions,
  Position,
  ProgressOptions,
  ReadOptions,
  Records,
  SnapshotOrRecord,
  Start,
} from "./reading.ts";
export type { FollowOptions } from "./state-reader.ts";
export type { ListedState, SetStateOptions, StateSet, StatesOptions, UnmigratedState } from "./states.ts";
export type { HandlerActivityOptions, LogsOptions, LogsPage, LogsPageOptions } from "./timberline.ts";
export { Timberline } from "./timberline.ts";
export type { ClusterVerdict, VerdictKind } from "./verdict.ts";

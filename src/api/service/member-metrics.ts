import type { Counts, Durations, Measures, TenantMeasures } from "../../transport/status.ts";
import type { Member } from "../clusters/status.ts";

/** The text-based format of Prometheus, version 0.0.4. */
export const expositionType = "text/plain; version=0.0.4; charset=utf-8";

export type Labels = Readonly<Record<string, string | number>>;

/** One line: `suffix` follows the metric's name. */
interface Sample {
  readonly suffix?: string;
  readonly labels?: Labels;
  readonly value: number;
}

/** What is known of things of one kind. */
export interface Metric<T> {
  readonly name: string;
  readonly type: "gauge" | "counter" | "histogram";
  readonly help: string;
  /** Empty if the thing does not report it. */
  readonly of: (thing: T) => readonly Sample[];
}

/** The metrics of these things. `labelsOf` tells one from another. */
export function exposition<T>(
  metrics: readonly Metric<T>[],
  things: readonly T[],
  labelsOf: (thing: T) => Labels,
): string {
  if (things.length === 0) return "";
  const families = metrics.map(({ name, type, help, of }) => {
    const lines = things.flatMap((thing) => of(thing).map((sample) => lineOf(name, labelsOf(thing), sample)));
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join("")}`;
  });
  return families.join("");
}

function lineOf(name: string, whose: Labels, { suffix = "", labels, value }: Sample): string {
  const pairs = Object.entries({ ...whose, ...labels }).map(([label, text]) => `${label}="${escaped(text)}"`);
  return `${name}${suffix}{${pairs.join(",")}} ${value}\n`;
}

const escaped = (text: string | number): string =>
  String(text).replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n");

/** One sample for each thing that was counted, named by `label`. */
export function countSamples(label: string, counts: Counts): readonly Sample[] {
  return Object.entries(counts).map(([about, value]) => ({ labels: { [label]: about }, value }));
}

/** A histogram in seconds. Its buckets count all durations up to their bound. */
function durationSamples({ boundsMs, counts, sumMs }: Durations): readonly Sample[] {
  let count = 0;
  const buckets = counts.map((own, at) => {
    count += own;
    const bound = boundsMs[at];
    return { suffix: "_bucket", labels: { le: bound === undefined ? "+Inf" : bound / 1000 }, value: count };
  });
  return [...buckets, { suffix: "_sum", value: sumMs / 1000 }, { suffix: "_count", value: count }];
}

/** A member's state, and what it has counted: nothing if it does not answer. */
export interface Measured {
  readonly member: Member;
  readonly measures: Measures;
}

type Value = number | boolean | undefined;

type MemberMetric = Metric<Measured>;

const one = (value: Value): readonly Sample[] => (value === undefined ? [] : [{ value: Number(value) }]);

/** Gives no samples of what is not reported. */
const maybe = <T>(reported: T | undefined, samples: (reported: T) => readonly Sample[]): readonly Sample[] =>
  reported === undefined ? [] : samples(reported);

const secondsOf = (ms: number): readonly Sample[] => [{ value: ms / 1000 }];

const metric = (
  type: MemberMetric["type"],
  name: string,
  help: string,
  of: MemberMetric["of"],
): MemberMetric => ({
  name: `timberline_node_${name}`,
  type,
  help,
  of,
});

/** Of a member's state. */
const gauge = (name: string, help: string, of: (member: Member) => Value): MemberMetric =>
  metric("gauge", name, help, ({ member }) => one(of(member)));

const counter = (name: string, help: string, of: MemberMetric["of"]): MemberMetric =>
  metric("counter", `${name}_total`, `${help} since its object started.`, of);

const byTenant =
  (of: (used: TenantMeasures) => number): MemberMetric["of"] =>
  ({ measures: { tenants = [] } }) =>
    tenants.map((used) => ({ labels: { tenant: used.tenant }, value: of(used) }));

/** The metrics of a member's busiest tenants. */
const tenants: readonly MemberMetric[] = [
  counter(
    "tenant_work_seconds",
    "Estimated processor time of a tenant's work",
    byTenant(({ workMs }) => workMs / 1000),
  ),
  metric(
    "gauge",
    "tenant_requests",
    "Requests of a tenant under way in it.",
    byTenant(({ requests }) => requests),
  ),
  metric(
    "gauge",
    "tenant_waiting",
    "Work that waits because its tenant has used its share of the time.",
    byTenant(({ waiting }) => waiting),
  ),
  metric(
    "gauge",
    "tenant_queued_bytes",
    "Bytes of a tenant's requests under way in it.",
    byTenant(({ queuedBytes }) => queuedBytes),
  ),
  metric(
    "gauge",
    "tenant_sockets",
    "WebSockets and event streams of a tenant at it.",
    byTenant(({ sockets = 0 }) => sockets),
  ),
];

const state: readonly MemberMetric[] = [
  gauge("up", "Whether the member answers and takes part.", ({ state }) => state === "started"),
  gauge("leader", "Whether it reports itself as leader.", ({ role }) => role && role === "leader"),
  gauge("asleep", "Whether it does nothing until it is needed.", ({ asleep }) => asleep),
  gauge("term", "Its term.", ({ term }) => term),
  gauge("commit_index", "Its commit index.", (member) => member.commit_index),
  gauge("last_index", "The end of its log.", ({ last_index }) => last_index),
  gauge("snapshot_index", "Its log is compacted up to here.", ({ snapshot_index }) => snapshot_index),
  gauge("lag_entries", "Entries that it lacks, as the leader sees it.", ({ lag }) => lag),
  gauge("needs_snapshot", "Whether the leader sends it a snapshot.", ({ mode }) =>
    mode === undefined ? mode : mode === "snapshot",
  ),
  metric(
    "gauge",
    "round_trip_seconds",
    "The shortest of the leader's last calls to it.",
    ({ member: { round_trip_ms } }) => maybe(round_trip_ms, secondsOf),
  ),
  gauge("requests", "Requests under way in it.", ({ requests }) => requests),
  gauge("waiting_readers", "Reads that wait in it.", ({ waiting_readers }) => waiting_readers),
  gauge(
    "queued_bytes",
    "Bytes of requests that wait for their turn, or are handed on.",
    ({ queued_bytes }) => queued_bytes,
  ),
  gauge(
    "uncommitted_bytes",
    "Bytes that it has proposed and not committed.",
    (member) => member.uncommitted_bytes,
  ),
];

const storage: readonly MemberMetric[] = [
  metric("gauge", "storage_bytes", "The size of its database.", ({ measures }) => one(measures.storageBytes)),
  metric("gauge", "storage_limit_bytes", "At this size, the cluster takes no more records.", ({ measures }) =>
    one(measures.storageLimitBytes),
  ),
  metric("gauge", "storage_dead_bytes", "Of its size, about how much will be removed soon.", ({ measures }) =>
    one(measures.storageDeadBytes),
  ),
  metric("gauge", "storage_full", "Whether it refuses records, as the leader.", ({ measures }) =>
    one(measures.storageIsFull),
  ),
  metric("gauge", "damaged_rows", "Damaged rows that no copy has replaced yet.", ({ measures }) =>
    one(measures.damagedRows),
  ),
  counter("repaired_rows", "Damaged rows that copies of other members have replaced", ({ measures }) =>
    one(measures.repairedRows),
  ),
  counter("broken_invariants", "Errors in the bookkeeping of its isolate", ({ measures }) =>
    one(measures.brokenInvariants),
  ),
  counter("archive_failures", "Calls to the bucket of the archive that failed", ({ measures }) =>
    one(measures.archiveFailures),
  ),
  metric(
    "gauge",
    "start_time_seconds",
    "When its object started, and its counters with it: seconds since the epoch.",
    ({ measures }) => maybe(measures.startedAt, secondsOf),
  ),
];

const service: readonly MemberMetric[] = [
  metric(
    "histogram",
    "append_duration_seconds",
    "From an append's arrival at the leader until a majority has it.",
    ({ measures }) => maybe(measures.appends, durationSamples),
  ),
  metric(
    "histogram",
    "read_duration_seconds",
    "From a read's arrival until its answer, without reads that wait for new records.",
    ({ measures }) => maybe(measures.reads, durationSamples),
  ),
  counter("appended_records", "Records acknowledged as the leader", ({ measures }) => one(measures.records)),
  counter("appended_bytes", "Bytes of the records acknowledged as the leader", ({ measures }) =>
    one(measures.recordBytes),
  ),
  counter("refusals", "Commands that the state of a log forbade, by reason,", ({ measures }) =>
    countSamples("reason", measures.refusals ?? {}),
  ),
  counter("failures", "Requests that it could not serve, by reason,", ({ measures }) =>
    countSamples("reason", measures.failures ?? {}),
  ),
];

const consensus: readonly MemberMetric[] = [
  counter("elections", "Elections in which it was a candidate", ({ measures }) => one(measures.elections)),
  counter("leader_changes", "New leaders that it has heard of", ({ measures }) =>
    one(measures.leaderChanges),
  ),
  counter("leaderless_seconds", "Seconds without a leader, as it saw it,", ({ measures }) =>
    maybe(measures.leaderlessMs, secondsOf),
  ),
  counter("peer_call_failures", "Calls to peers without an answer, by peer,", ({ measures }) =>
    countSamples("peer", measures.lostCalls ?? {}),
  ),
  counter("snapshot_segments", "Parts of snapshots sent to peers", ({ measures }) =>
    one(measures.snapshotSegments),
  ),
  counter("corrupt_entries", "Damaged entries dropped", ({ member }) => one(member.corrupt_entries)),
];

const billed: readonly MemberMetric[] = [
  counter("received_requests", "HTTP requests received", ({ measures }) => one(measures.requests)),
  counter("socket_messages", "WebSocket messages received", ({ measures }) => one(measures.socketMessages)),
  counter("alarms", "Alarms rung", ({ member }) => one(member.counters?.alarms)),
  counter("peer_calls", "Calls to peers made", ({ member }) => one(member.counters?.calls)),
  counter("rows_written", "Rows written or removed, with index rows, and alarms set", ({ measures }) =>
    one(measures.rowsWritten),
  ),
  counter("active_seconds", "Seconds in which it worked or waited for others", ({ measures }) =>
    maybe(measures.activeMs, secondsOf),
  ),
];

/** In the order of the answer. docs/reference/metrics.md says what to do about each. */
export const memberMetrics: readonly MemberMetric[] = [
  ...state,
  ...tenants,
  ...storage,
  ...service,
  ...consensus,
  ...billed,
];

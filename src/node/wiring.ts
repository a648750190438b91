import { continues } from "../core/log/entry-codec.ts";
import { Raft } from "../core/raft/raft.ts";
import { RateLimiter } from "../isolate/rate-limiter.ts";
import { Clock } from "../isolate/time.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import { AlarmScheduler } from "./alarm-scheduler.ts";
import { BlockCache } from "./archive/block-cache.ts";
import { FailureDetector } from "./failure-detector.ts";
import { Handlers } from "./handlers/handlers.ts";
import type { Host, NodeDeps } from "./host.ts";
import { Splits } from "./known-splits.ts";
import { NodeCounters } from "./measures.ts";
import { type NewEntry, type ProposeResult, proposeEntry } from "./propose.ts";
import { Replica } from "./reading/replica.ts";
import { Load } from "./requests/load.ts";
import { RequestQueue } from "./requests/overload.ts";
import { Quotas } from "./requests/quotas.ts";
import { RecentRequests } from "./requests/recent-requests.ts";
import { type CoalescingAppend, Waiting, WaitingReaders } from "./requests/waiting.ts";
import { Splitter } from "./splits/splitter.ts";
import type { Boot } from "./storage/contract.ts";
import { RecentEntries, RecentLogs } from "./storage/recent.ts";
import { WriteBehind } from "./storage/write-behind.ts";
import { createTasks } from "./task-list.ts";
import { rankIn } from "./tasks/placement.ts";
import type { TrimPermit } from "./tasks/sweeper.ts";
import type { BackgroundTask } from "./tasks/task.ts";
import { Transactions } from "./transactions.ts";

/** All components of a member. The drive loop holds them, and other code picks the ones that it needs. */
export type MemberDeps = Readonly<ReturnType<typeof wire>>;

interface DriveLoop extends Pick<NodeDeps, "enter" | "write"> {
  /** Like `enter`, for a client's request. It runs after all other inputs, perhaps in a later cycle. */
  readonly enqueue: (serve: () => void) => void;
}

/** Creates a member's components from its stored state, and connects them. */
export function wire(host: Host, options: NodeOptions, boot: Boot, loop: DriveLoop) {
  const { identity, hardState, sleepState, lastIndex, lastTerm, snapshot } = boot;
  const storage = new WriteBehind(host.storage);
  const clock = new Clock(() => host.now());
  const now = (): number => clock.now();
  const log = new RecentEntries(storage);
  const ranked = { ...options, ...rankIn(options.leaderRegions, identity.region) };
  const base = { configuration: identity.configuration, index: identity.configurationIndex };
  const stored = { id: identity.id, base, log, hardState, sleepState, lastIndex, lastTerm, snapshot };
  const raft = new Raft(
    { ...stored, options: ranked, continues, random: () => host.random(), trace: host.trace },
    now(),
  );
  const splits = new Splits(identity, raft, storage);
  // Reading the slots verifies the steps of splits. A leader with a damaged step must not resume its term.
  if (raft.state.role.name === "leader") splits.slotsAt(lastIndex);
  const logs = new RecentLogs(raft.state, storage);
  const counters = new NodeCounters(() => host.now());
  // A node that starts asleep knows its leader already.
  counters.watchLeader(raft.state);
  const transactions = new Transactions(raft, storage, loop.write);
  const transaction: NodeDeps["transaction"] = (body, format) => transactions.run(body, format);
  // Proposals need the quotas and the growth task, which are created below. No constructor proposes.
  const proposeAlone = (entry: NewEntry): ProposeResult =>
    proposeEntry({ raft, transactions, splits, logs, quotas, growth, write: loop.write }, entry);
  const propose = (entry: NewEntry): ProposeResult => handlers.propose(entry);
  const node = {
    ...loop,
    host,
    raft,
    storage,
    splits,
    identity,
    options,
    counters,
    now,
    propose,
    transaction,
  };

  const hints: object = JSON.parse(boot.hints ?? "{}");
  const limiter = new RateLimiter({
    quota: options.tenantQuota,
    now: () => host.now(),
    after: (ms, run) => host.after(ms, run),
    seesAll: () => raft.state.role.name === "leader",
  });
  const quotas = new Quotas(node, logs, limiter, hints);
  const splitter = new Splitter(node);
  const permitted: TrimPermit = (log, before) => handlers.store?.retention.permitted(log, before) ?? 0;
  const background = createTasks({ ...node, permitted }, hints, splitter, quotas);
  const { storageLimit, growth } = background;
  const replica = new Replica(node, new BlockCache(host.archive, limiter), limiter);
  const detector = new FailureDetector(node);
  const handlers = new Handlers(
    { ...node, propose: proposeAlone, logs, replica, storageLimit },
    detector,
    hints,
  );
  const tasks: readonly BackgroundTask[] = [handlers, ...background.tasks];
  const serving = { ...node, load: new Load(options), waiting: new Waiting(node) };
  return {
    ...serving,
    ...background,
    tasks,
    handlers,
    log,
    /** The logs as of the leader's last entry, committed or not. */
    logs,
    limiter,
    quotas,
    splitter,
    alarm: new AlarmScheduler(node, clock, tasks),
    replica,
    readers: new WaitingReaders(serving),
    detector,
    queue: new RequestQueue(),
    recent: new RecentRequests(),
    /** The appends that are waiting to be coalesced at the end of the current cycle. */
    coalescing: [] as CoalescingAppend[],
  };
}

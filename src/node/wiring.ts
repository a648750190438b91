import { RateLimiter } from "../isolate/rate-limiter.ts";
import { Clock } from "../isolate/time.ts";
import { continuesTransaction } from "../log/entry-codec.ts";
import type { NodeOptions } from "../protocol/platform/node-options.ts";
import { AlarmScheduler } from "./alarm-scheduler.ts";
import { BlockCache } from "./archive/block-cache.ts";
import { Comparison } from "./comparison/comparison.ts";
import { Divergence } from "./comparison/divergence.ts";
import { BufferedStore } from "./database/buffered-store.ts";
import type { BootState } from "./database/node-tables.ts";
import { Erasures } from "./erasures.ts";
import { FailureDetector } from "./failure-detector.ts";
import type { NodeDeps } from "./host.ts";
import { Splits } from "./known-splits.ts";
import { LayerDriver } from "./layer/driver.ts";
import type { HostWithLayer } from "./layer/layer.ts";
import { LeaderContact } from "./leader-contact.ts";
import { NodeCounters } from "./measures.ts";
import { PeerRpcs } from "./peer-rpcs.ts";
import { type NewEntry, type ProposeResult, proposeEntry } from "./propose.ts";
import { Replica } from "./reading/replica.ts";
import { CallRates } from "./requests/call-rates.ts";
import { Load } from "./requests/load.ts";
import { RequestQueue } from "./requests/overload.ts";
import { Quotas } from "./requests/quotas.ts";
import { RecentRequests } from "./requests/recent-requests.ts";
import { RoundTrips } from "./requests/round-trips.ts";
import { type CoalescingAppend, WaitingReaders, WaitingRequests } from "./requests/waiting.ts";
import { WriteThrottle } from "./requests/write-throttle.ts";
import { SharedCycles } from "./shared-cycles.ts";
import { SicknessMonitor } from "./sickness/monitor.ts";
import { readSleepHints } from "./sleep-hints.ts";
import { Splitter } from "./splits/splitter.ts";
import { createTasks } from "./task-list.ts";
import { leaderRankOf } from "./tasks/placement.ts";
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
export function wire(host: HostWithLayer, options: NodeOptions, boot: BootState, loop: DriveLoop) {
  const { identity, hardState } = boot;
  const storage = new BufferedStore(host.storage);
  const clock = new Clock(() => host.now());
  const now = (): number => clock.now();
  const ranked = { ...options, ...leaderRankOf(options.leaderRegions, identity.region) };
  const base = { configuration: identity.configuration, index: identity.configurationIndex };
  const settings = {
    id: identity.id,
    hardState,
    base,
    options: ranked,
    continues: continuesTransaction,
    trace: host.trace,
  };
  const mayCampaignEarly = host.history.mayCampaignEarly(host.now());
  const raft = storage.store.boot(
    { ...settings, mayCampaignEarly, random: () => host.random() },
    now(),
    storage,
  );
  // A node that starts asleep knows that its whole log is committed.
  storage.commit(raft.state.commitIndex);
  const splits = new Splits(identity, raft, storage);
  // A leader that can't read its steps must not resume its term.
  if (raft.state.role.name === "leader") splits.slotsAt(boot.lastIndex);
  storage.store.pins.holdFrom(() => splits.heldIndex);
  const logs = storage.latest;
  const counters = new NodeCounters(() => host.now());
  // A node that starts asleep knows its leader already.
  counters.watchLeader(raft.state);
  const transactions = new Transactions(raft, storage.store, loop.write);
  const divergence = new Divergence({ raft, storage });
  const transaction: NodeDeps["transaction"] = (body, format) =>
    !divergence.hasDiverged && transactions.run(body, format);
  const { store } = storage;
  const { write } = loop;
  const layerKeys = host.layer.keys;
  // Proposals need the quotas and some tasks, which are created below. No constructor proposes.
  const proposeToRaft = (entry: NewEntry): ProposeResult =>
    proposeEntry(
      {
        write,
        raft,
        transactions,
        splits,
        logs,
        layerKeys,
        store,
        quotas,
        sweeper,
        growth,
        storageLimit,
        divergence,
      },
      entry,
    );
  const sharedCycles = new SharedCycles({ ...loop, host, storage, now });
  const propose = (entry: NewEntry): ProposeResult => {
    if (entry.by === "request") sharedCycles.clientWrites();
    return layer.term?.propose(entry) ?? proposeToRaft(entry);
  };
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
    divergence,
  };

  const hints = readSleepHints(boot.hints);
  const limiter = new RateLimiter({
    quota: options.tenantQuota,
    now: () => host.now(),
    after: (ms, run) => host.after(ms, run),
    seesAll: () => raft.state.role.name === "leader",
  });
  const quotas = new Quotas(node, logs, limiter, hints);
  const callRates = new CallRates(node, hints);
  const peerRpcs = new PeerRpcs(node);
  const sickness = new SicknessMonitor({ ...node, limiter, peerRpcs });
  const splitter = new Splitter(node);
  const permitted: TrimPermit = (log, before) => layer.term?.permittedTrim(log, before) ?? 0;
  const background = createTasks({ ...node, permitted, sickness }, hints, splitter, quotas);
  const { storageLimit, sweeper, growth } = background;
  const replica = new Replica(node, new BlockCache(host.archive, limiter), limiter, host.layer.states);
  const detector = new FailureDetector({ ...node, sickness });
  const layer = new LayerDriver(
    { ...node, propose: proposeToRaft, replica, limiter, quotas, storageLimit, sharedCycles, detector },
    hints,
  );
  const roundTrips = new RoundTrips(node);
  const comparison = new Comparison(node);
  const tasks: readonly BackgroundTask[] = [comparison, layer, ...background.tasks, roundTrips, callRates];
  const contact = new LeaderContact(node);
  const load = new Load(options, (user) => host.history.refusedUser(user, host.now()));
  const serving = { ...node, contact, load, waiting: new WaitingRequests(node) };
  const readers = new WaitingReaders(serving);
  return {
    ...serving,
    ...background,
    tasks,
    layer,
    /** The logs as of the leader's last entry, committed or not. */
    logs,
    limiter,
    quotas,
    callRates,
    splitter,
    alarm: new AlarmScheduler(serving, clock, [...tasks, readers]),
    replica,
    readers,
    peerRpcs,
    detector,
    sickness,
    comparison,
    roundTrips,
    writeThrottle: new WriteThrottle({ ...node, storageLimit, backupRate: replica.backupRate }),
    erasures: new Erasures(node),
    queue: new RequestQueue(),
    recent: new RecentRequests(),
    /** The appends that are waiting to be coalesced at the end of the current cycle. */
    coalescing: [] as CoalescingAppend[],
  };
}

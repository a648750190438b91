/**
 * The safety checks that span all shards. They rely on a model of each shard (`ledger.ts`) that is
 * independent of the storage under test.
 */

import { toList, toText, unpack } from "../../../src/base/packed.ts";
import { continuesTransaction, toLogEntry } from "../../../src/log/entry-codec.ts";
import { ALIASES_LOG, LAYER_LOG, SHARDS_LOG, systemLogs } from "../../../src/log/limits.ts";
import { firstSlotsOf, hasSlot, SHARDS_MAX, shardNameAt, slotOf } from "../../../src/log/slot.ts";
import { splitStepKey } from "../../../src/log/splits.ts";
import { isBeingRestored } from "../../../src/log/state.ts";
import type { LogEntry } from "../../../src/log/types.ts";
import type { Node } from "../../../src/node/node.ts";
import type { Answer, Request } from "../../../src/protocol/transport/requests.ts";
import type { Status } from "../../../src/protocol/transport/status.ts";
import { type Identity, initialConfiguration, isMember } from "../../../src/raft/configuration.ts";
import { type Entry, type NodeId, toIndex } from "../../../src/raft/types.ts";
import { require } from "../checks/finding.ts";
import { Oracle as RaftOracle } from "../checks/oracle.ts";
import { requireSuccessor } from "../checks/transactions.ts";
import { checkAnswer, probe } from "./answers.ts";
import { DIRECT_LOGS } from "./direct-client.ts";
import { Ledger, type Version } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import type { ClusterWorld } from "./world.ts";

/** Knows what every shard has committed, and checks the invariants of splits after each step of a node. */
export class Oracle {
  /** The records that any shard has committed. */
  readonly #records = new Set<number>();
  readonly #world: ClusterWorld;
  readonly #machineOf: (shard: string, id: NodeId) => Machine;
  readonly #ledgers = new Map<string, Ledger>();
  /** The nodes that have said that they are initialized, and those that have said that they never will be. */
  readonly #initialized = new Set<string>();
  readonly #abandoned = new Set<string>();
  readonly #rafts = new Map<string, RaftOracle>();

  constructor(world: ClusterWorld, machineOf: (shard: string, id: NodeId) => Machine) {
    this.#world = world;
    this.#machineOf = machineOf;
  }

  /** The ledgers of the shards, in the order of their slots. */
  get ledgers(): readonly Ledger[] {
    return [...this.#ledgers.values()].sort((a, b) => a.from - b.from);
  }

  /** The oracle of Raft's invariants in a shard. Unlike a ledger, it exists before its shard is split off. */
  raftOf(shard: string): RaftOracle {
    const raft = this.#rafts.get(shard) ?? new RaftOracle(this.#world.plan.options, this.#world.coverage);
    this.#rafts.set(shard, raft);
    return raft;
  }

  bootstrap(identity: Identity): void {
    const { shard, configuration } = identity;
    this.#ledgers.set(shard, new Ledger(shard, firstSlotsOf(identity), configuration, null));
  }

  /**
   * The newest incarnation of a name, found as a Worker finds it: from the name's own slot, along the
   * pointers.
   */
  find(name: string): Version | null {
    return this.history(name).at(-1) ?? null;
  }

  /** All versions of a name, the oldest first. */
  history(name: string): readonly Version[] {
    let slot = slotOf(name);
    for (let hops = 0; ; hops += 1) {
      require(hops <= SHARDS_MAX, "names are found", () => `the pointers of ${name} lead in a circle`);
      const ledger = this.#owner(slot);
      const next = ledger.pointer(name);
      if (next === null) return ledger.history(name);
      slot = next;
    }
  }

  /** Notes a request as it arrives. Returns the check of its answer. */
  asked(machine: Machine, request: Request): (answer: Answer, readable: number | null) => void {
    const { last = 0 } = this.#ledgers.get(machine.shard) ?? {};
    return (answer, readable) => {
      if (answer.kind === "failure" || answer.kind === "bootstrap" || answer.kind === "joined") return;
      const ledger = this.#ledgerOf(machine);
      if (answer.kind === "decommission") {
        const { configuration } = ledger;
        const isFormer = machine.id < configuration.nextId && !isMember(configuration, machine.id);
        require(isFormer, "only former members are decommissioned", () => machine.name);
        return;
      }
      checkAnswer(machine.name, request, answer, readable, ledger);
      if (
        request.kind === "command" &&
        answer.kind === "outcome" &&
        "duplicate" in answer.outcome &&
        answer.outcome.duplicate
      )
        this.#world.coverage.count(`reached: a duplicate in ${request.command.name.replace(/[/-]\d.*/, "")}`);
      if (request.kind !== "query" || request.consistency === "local" || answer.kind !== "result") return;
      require(answer.index >= last, "fresh reads", () =>
        `${machine.name} reads at ${answer.index}, although ${last} was committed before`);
    };
  }

  /** An answer leaves a machine. From now on its node must keep what it says of its initialization. */
  left({ name }: Machine, answer: Answer): void {
    if (answer.kind !== "bootstrap") return;
    if (answer.state === "initialized") this.#initialized.add(name);
    if (answer.state === "abandoned") this.#abandoned.add(name);
  }

  stepped(machine: Machine, node: Node, before: Status | null): void {
    const { status, name } = machine;
    if (status === null || !machine.isStarted) return;
    const ledger = this.#ledgerOf(machine);
    if (status.identity.origin !== undefined && before?.phase !== "started")
      this.#initialization(machine, node, ledger);
    if (status.snapshotIndex !== before?.snapshotIndex) this.#compacted(name, status.snapshotIndex, ledger);
    if (before?.phase === "started" && status.snapshotIndex > before.lastIndex)
      this.#world.coverage.count("reached: a member got a snapshot");
  }

  /** An instance of a machine knows that the entries up to `index` are committed. */
  committed({ shard, id, raft }: Machine, index: number): void {
    const ledger = this.#ledgers.get(shard);
    raft.knows(id, index);
    while (ledger !== undefined && ledger.last < index)
      this.#commit(ledger, raft.committed(ledger.last + 1).entry);
  }

  #ledgerOf({ shard, name }: Machine): Ledger {
    const ledger = this.#ledgers.get(shard);
    require(ledger !== undefined, "initialization", () => `${name} runs, and no split is committed`);
    return ledger;
  }

  /** A new shard owns its slots from the step `split` on. */
  #owner(slot: number): Ledger {
    return this.ledgers.findLast((ledger) => ledger.beganWith(slot)) as Ledger;
  }

  #initialization(machine: Machine, node: Node, ledger: Ledger): void {
    const { name, status } = machine;
    const { replica } = node;
    require(!this.#abandoned.has(name), "initialization", () =>
      `${name} is initialized, although it was abandoned`);
    this.#world.coverage.count("reached: a node was initialized");
    // It may find a damaged row in the step of its initialization. Then it never serves a read.
    if (replica === null && node.status()?.damage !== undefined) return;
    if ((status?.commitIndex ?? 0) < ledger.initializedAt) {
      require(ledger.parent?.step(ledger.from, "released") !== null, "initialization", () =>
        `${name} starts without entry ${ledger.initializedAt}`);
      this.#world.coverage.count("reached: a new node started behind");
      return;
    }
    const index = replica?.readableIndex ?? 0;
    // Its last entries may wait for memory, or messages that waited for it may have begun a snapshot.
    if (replica === null || index < ledger.initializedAt) return;
    machine.inspect(() => {
      probe(machine, replica, toIndex(index), ledger);
      machine.raft.maps.check(name, machine.storage.store);
    });
  }

  #compacted(node: string, index: number, ledger: Ledger): void {
    require(index <= (ledger.openPlan ?? index), "entries stay", () =>
      `the log of ${node} begins after ${index}, and the split of ${ledger.openPlan} is open`);
  }

  #commit(ledger: Ledger, entry: Entry): void {
    const { shard } = ledger;
    requireSuccessor(ledger.entries.get(ledger.last), entry);
    if (continuesTransaction(entry)) this.#world.coverage.count("reached: a transaction was committed");
    const logged = toLogEntry(entry);
    const before = logged && ledger.version(ledger.nameIn(logged));
    const version = ledger.add(entry);
    if (entry.kind === "configuration") this.#reconfigured(ledger);
    this.#world.say(() => `${shard} commits ${entry.index}: ${describe(entry, logged, version)}`);
    if (logged === null || version === null) return;
    if (logged.kind === "metadata" && version.name === SHARDS_LOG) this.#stepped(ledger, logged.key);
    if (logged.kind === "metadata" && version.name === ALIASES_LOG) {
      require(this.#owner(slotOf(logged.key)) === ledger, "one owner", () =>
        `${shard} aliases ${logged.key}`);
      this.#world.coverage.count("reached: an alias was written");
    }
    this.#checkChange(ledger, logged, before, version);
    for (const carried of ledger.carriedBy(logged)) {
      const name = ledger.nameIn(carried);
      const after = ledger.version(name);
      if (after !== null) this.#checkChange(ledger, carried, ledger.version(name, entry.index - 1), after);
    }
  }

  #checkChange(ledger: Ledger, logged: LogEntry, before: Version | null, version: Version): void {
    if (systemLogs.includes(version.name)) return;
    if (this.#owner(version.slot) !== ledger) this.#checkClearing(ledger, logged, version);
    else this.#checkEntry(ledger, logged, before, version);
  }

  /** A leader replaces a member by itself only if that member is faulty. */
  #reconfigured(ledger: Ledger): void {
    const { shard, configuration } = ledger;
    const { replacement, learners, regions } = configuration;
    if (replacement === undefined || !learners.includes(replacement.by)) return;
    const { member, fault, by } = replacement;
    this.#world.coverage.count(`reached: a replacement, ${fault}`);
    require(this.#machineOf(shard, member).hasDecayed, "sound nodes stay", () =>
      `${shard} replaces ${member}`);
    require(regions[by] === regions[member], "replacements", () => `${shard}/${by} is in another region`);
  }

  /**
   * A shard may only delete the logs of other shards, and the old shard only once it has released the new
   * one.
   */
  #checkClearing(ledger: Ledger, { kind }: LogEntry, { name, slot, index }: Version): void {
    const heir = this.ledgers.find((one) => one.parent === ledger && one.beganWith(slot));
    const isReleased = heir === undefined || ledger.step(heir.from, "released") !== null;
    require(kind === "delete" && isReleased, "one owner", () =>
      `${ledger.shard} commits ${index}, ${kind} of ${name}, which belongs to ${this.#owner(slot).shard}`);
  }

  #checkEntry(ledger: Ledger, logged: LogEntry, before: Version | null, version: Version): void {
    const { name, records, state, index } = version;
    const where = (): string => `entry ${index} of ${ledger.shard}, about ${name}`;
    // The real client may repeat an append after its log was deleted. Its own checker knows that rule.
    for (const record of name.startsWith(DIRECT_LOGS) ? records.slice(logged.start) : []) {
      // A restore brings the trimmed records of a batch back as zeros.
      if (record === 0 && isBeingRestored(version)) continue;
      // With a wrong clock, a repeated creation can follow a deletion.
      const isNew = (logged.kind === "create" && !state.isAutoCreated) || !this.#records.has(record);
      require(isNew, "exactly once", () => `record ${record} is stored again by ${where()}`);
      this.#records.add(record);
    }
    const end = before?.records.length ?? 0;
    if (logged.kind !== "create") {
      const isNext = logged.start === end || (isBeingRestored(version) && logged.start > end);
      const isInOrder = isNext && logged.timestamp >= (before?.timestamp ?? 0);
      require(isInOrder && before?.log === logged.log && !before.deleted, "nothing goes back", where);
      return;
    }
    require(state.beyond >= end && (state.fork !== null || state.start >= end), "nothing goes back", where);
    if (state.slot !== undefined) this.#world.coverage.count("reached: a plain log stored its slot");
    if (!hasSlot(ledger.slots(), slotOf(name)))
      this.#world.coverage.count("reached: a log began away from its name");
    this.#checkName(name);
  }

  /** Each incarnation of a name that any shard owns is the one that a Worker finds. */
  #checkName(name: string): void {
    for (const ledger of this.ledgers) {
      const version = ledger.version(name);
      // A forgotten fork no longer ties its name to its source's slot, so the name may begin again elsewhere.
      const slot = ledger.slotOfLog(name);
      if (slot === undefined || this.#owner(slot) !== ledger) continue;
      require(this.find(name) === version, "names are found", () => `${name} of ${ledger.shard} is hidden`);
    }
  }

  #stepped(ledger: Ledger, key: string): void {
    const { coverage } = this.#world;
    const [, slot, step] = key.split(/[#:]/);
    const at = Number(slot);
    const shard = shardNameAt("main", at);
    const heir = this.#ledgers.get(shard);
    const plan = ledger.version(SHARDS_LOG)?.metadata.get(splitStepKey(at, "planned"));
    const [regions] = unpack(plan?.value ?? new Uint8Array());
    coverage.count(`reached: step ${step}`);
    if (step === "split" && heir === undefined) {
      for (const voter of ledger.configuration.voters.map((id) => this.#machineOf(ledger.shard, id)))
        require(voter.disk.written.log.lastIndex >= (plan?.version ?? 0), "any survivor knows the plan", () =>
          `${shard} is split off, and ${voter.name} lacks the plan`);
      const slots = { from: at, until: ledger.slots(ledger.last - 1).until };
      const configuration = initialConfiguration(toList(regions).map(toText));
      this.#ledgers.set(shard, new Ledger(shard, slots, configuration, ledger));
      if (ledger.parent !== null) coverage.count("reached: a new shard split");
      for (const name of ledger.names) this.#checkName(name);
    }
    if (heir === undefined) return;
    require(step !== "cancelled", "one owner", () => `${shard} is cancelled after it was split off`);
    if (step !== "released") return;
    const late = heir.regions
      .map((_, index) => index + 1)
      .filter((id) => !this.#initialized.has(`${shard}/${id}`));
    const missing = late.filter((id) => isMember(heir.configuration, id));
    require(2 * missing.length < heir.regions.length, "entries stay", () =>
      `${shard} is released without the nodes ${missing}`);
    if (missing.length < late.length) coverage.count("reached: an uninitialized node was replaced");
  }
}

/** A value of a handler, without its bytes and its empty fields. */
function shown(value: Uint8Array | null): string {
  const shorten = (_: string, field: unknown) =>
    field && !(field instanceof Uint8Array) ? field : undefined;
  return value === null ? " removed" : ` ${JSON.stringify(unpack(value)[0], shorten)}`;
}

function describe({ kind, data }: Entry, logged: LogEntry | null, version: Version | null): string {
  if (logged === null || version === null) return `${kind} ${new TextDecoder().decode(data)}`;
  const { name, log, slot, records, state } = version;
  const key =
    logged.kind === "metadata" ? ` ${logged.key}${name === LAYER_LOG ? shown(logged.value) : ""}` : "";
  const source = state.fork === null ? "" : `, fork of ${state.fork.source}`;
  return `${logged.kind} ${name}${key} (incarnation ${log}, slot ${slot}, tail ${records.length}${source})`;
}

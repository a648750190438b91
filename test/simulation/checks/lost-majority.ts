import { appendCommand, createCommand, plainSettings } from "../../../src/log/state.ts";
import type { Command } from "../../../src/log/types.ts";
import { toIndex } from "../../../src/raft/types.ts";
import type { Answer, Request } from "../../../src/transport/protocol.ts";
import type { Ground } from "../clients/client.ts";
import { logName } from "../clients/log-names.ts";
import { encodeBatch } from "../clients/payload.ts";
import type { Machine } from "../world/machine.ts";
import { require } from "./finding.ts";
import { pageOf } from "./stored-logs.ts";

/** Clients may trim it. None of them uses this number. */
const name = logName("churned", 1_000);

/** Enough for some volumes of any size. */
const batches = 20;

/** Within this many election timeouts, and as many scans of the archive, each step must be done. */
const timeoutsMax = 200;

/**
 * One node gives up all others by force, and goes on alone. They are well, and go on too. Each side appends, and moves records to the
 * same bucket; the others also trim. Then the links are whole again: the others must stop for good, and the survivor must still have
 * all that it had, and all that it got since.
 */
export class LostMajority {
  readonly #ground: Ground;
  readonly #survivor: Machine;
  readonly #others: readonly Machine[];

  /** `members`: all of a cluster that works. */
  constructor(ground: Ground, members: readonly Machine[]) {
    this.#ground = ground;
    this.#survivor = ground.world.random.pick(members);
    this.#others = members.filter((machine) => machine !== this.#survivor);
  }

  run(): void {
    const { network, world } = this.#ground;
    const others = this.#others;
    const settings = { ...plainSettings, archive: { afterBytes: 1, afterAgeMs: null } };
    this.#do([...others, this.#survivor], createCommand(name, { settings }));
    this.#fill([...others, this.#survivor]);
    const before = this.#untilArchived(0);
    // What it lacks would be lost, rightly. With half of a snapshot it would rightly refuse to go on.
    const isWhole = (): boolean => {
      const { index, readableIndex } = this.#survivor.storage.written.snapshot;
      return index >= readableIndex;
    };
    this.#untilAsked(
      "copy",
      [this.#survivor],
      () => isWhole() && this.#archived() > 0 && this.#read().next === batches,
    );

    world.marks.count("reached: a majority was given up");
    world.oracle.release(this.#survivor.id);
    network.cutOff(this.#survivor.id);
    this.#recover();
    this.#fill([this.#survivor]);
    this.#fill(others);
    this.#do(others, { kind: "trim", name, before: 2 * batches });
    this.#untilArchived(before);
    this.#pass(3);

    network.joinAll();
    const hasStopped = ({ storage }: Machine): boolean => storage.written.hardState.isRemoved === true;
    this.#untilAsked("end of those that were given up", others, () => others.every(hasStopped));
    network.cutOff(this.#survivor.id);
    for (const machine of others) machine.crash(0, Number.POSITIVE_INFINITY);
    this.#pass(2, () =>
      require(!others.some(({ leads }) => leads), "one cluster", () =>
        "a node that was given up leads again"),
    );
    require(this.#survivor.leads, "one cluster", () => "the survivor was deposed");
    const { from, next } = this.#read();
    require(from === 0 && next === 2 * batches, "the survivor's records", () =>
      `only [${from}, ${next}) is left`);
  }

  #recover(): void {
    const { plan, scheduler } = this.#ground.world;
    const lost = this.#others.map(({ id }) => id);
    this.#ask([this.#survivor], { kind: "recover", lost }, (answer) => {
      // Without CheckQuorum, a leader that is cut off keeps its unconfirmed reads until it restarts. They may take all of its places.
      const isFull = answer.kind === "failure" && answer.reason === "too-many-requests";
      if (isFull && !plan.options.checkQuorum && this.#survivor.status?.configuration.recoveryTerm === 0)
        scheduler.after(0, () => this.#survivor.crash(0, Number.POSITIVE_INFINITY));
      return answer.kind === "members";
    });
  }

  #read(): { readonly from: number; readonly next: number } {
    const { storage, status } = this.#survivor;
    const { objects } = this.#ground.bucket;
    return pageOf(name, storage, toIndex(status?.commitIndex ?? 0), (object) => objects.get(object));
  }

  /** Up to which record the survivor has archived the log, once that is more than `before`. */
  #untilArchived(before: number): number {
    this.#untilAsked("volume", [this.#survivor], () => this.#archived() > before);
    return this.#archived();
  }

  /** The survivor's archived records end here. After a restart it is 0, until the survivor knows what is committed. */
  #archived(): number {
    const { storage, status } = this.#survivor;
    return storage.view(toIndex(status?.commitIndex ?? 0)).life(name)?.state.archived ?? 0;
  }

  #fill(machines: readonly Machine[]): void {
    const { random } = this.#ground.world;
    for (let seq = 0; seq < batches; seq++) {
      const producer = { id: String(machines.length), epoch: 0, seq };
      const batch = { count: 1, records: encodeBatch([seq], random) };
      this.#do(machines, appendCommand(name, batch, { producer }));
    }
  }

  #do(machines: readonly Machine[], command: Command): void {
    this.#ask(machines, { kind: "command", command }, ({ kind }) => kind === "outcome");
  }

  /** Asks one machine after the other, until one gives the wanted answer. */
  #ask(machines: readonly Machine[], request: Request, isWanted: (answer: Answer) => boolean): void {
    const { random, scheduler, plan } = this.#ground.world;
    const { electionTimeoutMs } = plan.options;
    let isDone = false;
    const attempt = (): void => {
      if (isDone) return;
      random.pick(machines).request(request, electionTimeoutMs, true, (answer) => {
        isDone ||= isWanted(answer);
      });
      scheduler.after(electionTimeoutMs / 2, attempt);
    };
    attempt();
    this.#until(`answer to ${request.kind}`, () => isDone);
  }

  /** As `#until`; wakes these machines now and then, because a cluster that sleeps sends nothing and archives nothing. */
  #untilAsked(what: string, machines: readonly Machine[], isDone: () => boolean): void {
    const { scheduler, plan } = this.#ground.world;
    const { electionTimeoutMs } = plan.options;
    const query = { kind: "describe", name } as const;
    const request = { kind: "query", query, consistency: "linearizable", minIndex: toIndex(0) } as const;
    let isOver = false;
    const ask = (): void => {
      if (isOver || isDone()) return;
      for (const machine of machines) machine.request(request, electionTimeoutMs, true, () => {});
      scheduler.after(electionTimeoutMs, ask);
    };
    ask();
    this.#until(what, isDone);
    isOver = true;
  }

  /** As long as `scans` scans of the archive take. */
  #pass(scans: number, check = (): void => {}): void {
    const { scheduler, plan } = this.#ground.world;
    const { electionTimeoutMs, archive } = plan.options;
    const end = scheduler.now + scans * (archive.patrolMs + 3 * electionTimeoutMs);
    this.#untilAsked("pause", [...this.#others, this.#survivor], () => {
      check();
      return scheduler.now >= end;
    });
  }

  #until(what: string, isDone: () => boolean): void {
    const { scheduler, plan } = this.#ground.world;
    const { electionTimeoutMs, archive } = plan.options;
    const deadline =
      scheduler.now + timeoutsMax * (electionTimeoutMs + archive.patrolMs + plan.archive.timeoutMs);
    while (!isDone())
      require(scheduler.step() && scheduler.now <= deadline, "liveness", () =>
        `no ${what} after a majority was lost`);
  }
}

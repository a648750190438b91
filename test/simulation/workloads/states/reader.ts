import { isDeepStrictEqual } from "node:util";
import type { StateAtPosition } from "../../../../src/client/calls.ts";
import { isProblem } from "../../../../src/client/errors.ts";
import type { Timberline } from "../../../../src/client/timberline.ts";
import { handlerKeys } from "../../../../src/handlers/rules/keys.ts";
import { isBeingRestored } from "../../../../src/log/state.ts";
import { require } from "../../checks/finding.ts";
import type { Ledger, Version } from "../../cluster/ledger.ts";
import type { Oracle } from "../../cluster/oracle.ts";
import type { ClusterWorld } from "../../cluster/world.ts";
import { asProblem } from "../log/checker.ts";
import type { Auction, Role } from "./auction.ts";
import { exposedFields, HANDLER, type Lot, lotOf, type Shape, stampIn } from "./shapes.ts";

export interface ReaderOptions {
  readonly client: Timberline;
  readonly role: Role;
  readonly log: string;
  readonly via: "websocket" | "events" | "poll" | undefined;
  /** How long its loop may take for one state. */
  readonly busyMsMax: number;
}

/** The stamp of a state, or the end of the log. */
type Sight = number | "end";

/** Null stands for a name that is still unused. A log that is being restored must show nothing. */
function sightOf(version: Version | null): Sight | null {
  if (version === null) return 0;
  if (version.deleted) return "end";
  return isBeingRestored(version) ? null : stampIn(version);
}

/** One loop over `follow`. It finds all that it sees in the committed history of its log, in order. */
export class Reader {
  readonly options: ReaderOptions;
  isOver = false;
  readonly #world: ClusterWorld;
  readonly #auction: Auction;
  readonly #stop = new AbortController();
  /** The oldest that it may still see: a cluster, a version in the history there, and a release. */
  #oracle: Oracle;
  #floor: number;
  #release: number;
  #last: (StateAtPosition<Lot> & { readonly ledger: Ledger; readonly oracle: Oracle }) | null = null;

  constructor(world: ClusterWorld, auction: Auction, options: ReaderOptions) {
    this.options = options;
    this.#world = world;
    this.#auction = auction;
    this.#oracle = auction.oracle;
    this.#floor = auction.oracle.history(options.log).length;
    this.#release = auction.release;
    world.spawn(this.#follow());
  }

  stop(): void {
    this.isOver = true;
    this.#stop.abort();
  }

  /** Says what it has yet to see, or returns null. */
  get lag(): string | null {
    const { oracle, shape } = this.#auction;
    const due = sightOf(oracle.find(this.options.log));
    const isCurrent = typeof due === "number" && isDeepStrictEqual(this.#last?.state, this.#view(due, shape));
    return this.isOver || isCurrent ? null : this.#describe(`lacks ${due} in ${JSON.stringify(shape)}`);
  }

  async #follow(): Promise<void> {
    const world = this.#world;
    const { client, log, via, busyMsMax } = this.options;
    const { signal } = this.#stop;
    try {
      for await (const seen of client.handler(HANDLER).follow(log, { signal, via })) {
        this.#check(seen as StateAtPosition<Lot>);
        if (busyMsMax > 0) await world.sleep(world.random.float() * busyMsMax);
      }
      require(false, "a reader ends only with its log", () => this.#describe("has returned"));
    } catch (error) {
      if (error === signal.reason) return;
      require(isProblem(asProblem(error), "log-not-found"), "a reader ends only with its log", () =>
        this.#describe(`fails with ${error}`));
      this.#advanceTo("end");
      if (this.#last !== null) this.#count("saw the end of its log");
      this.isOver = true;
    }
  }

  #check(seen: StateAtPosition<Lot>): void {
    const { log, role, via } = this.options;
    const { state, position } = seen;
    const { oracle, code } = this.#auction;
    const ledger = this.#auction.ledgerOf(log);
    const detail = () => this.#describe(`sees ${JSON.stringify(seen)}`);
    this.#world.say(detail);
    const version = this.#advanceTo(state.stamp);
    this.#checkFields(state, version && this.#oracle === oracle ? codeVersionAt(ledger, version) : 0, detail);
    require(position >= code.model.momentOf(state.stamp).next, "a position fits its state", detail);

    const last = this.#last;
    this.#last = { ...seen, ledger, oracle };
    if (last === null) return;
    this.#count(`got a change as ${role}, via ${via ?? "any way"}`);
    if (last.oracle !== oracle) this.#count("went on after a restore");
    else if (last.ledger !== ledger) this.#count("went on in a new shard");
    if (last.state.version !== state.version) this.#count("saw a migration");
    else if (Object.keys(last.state).some((field) => !(field in state))) this.#count("lost a hidden field");
    if (last.position === position && last.state.stamp < state.stamp)
      this.#count("saw a new state at the same position");
  }

  /** Moves the floor to the first version that explains a sight. Throws `Finding` if there is none. */
  #advanceTo(sight: Sight): Version | null {
    const history = [null, ...this.#oracle.history(this.options.log)];
    const sights = history.map(sightOf);
    const found = sights.indexOf(sight, this.#floor);
    if (found < 0 && this.#oracle !== this.#auction.oracle) {
      this.#count("went back after a restore");
      this.#oracle = this.#auction.oracle;
      this.#floor = 0;
      return this.#advanceTo(sight);
    }
    const detail = () => this.#describe(`sees ${sight}, of [${[...new Set(sights)]}]`);
    require(sights.includes(sight), "readers see only committed states", detail);
    require(found >= 0, this.#last === null ? "the first state is current" : "no reader goes back", detail);
    this.#floor = found;
    return history[found] ?? null;
  }

  /** The shard knew of the code version `known` when it committed this state. */
  #checkFields(state: Lot, known: number, detail: () => string): void {
    const { shapes } = this.#auction;
    const fits = shapes.map((shape) => isDeepStrictEqual(state, this.#view(state.stamp, shape)));
    require(fits.includes(true), "readers get exactly the listed fields", detail);
    this.#release = fits.indexOf(true, this.#release);
    require(this.#release >= 0, "no reader goes back to an older release", detail);
    if (this.options.role === "operator") return;
    const { hidden } = this.#auction.shapeIn(known);
    const isHidden = shapes.some((shape, release) => fits[release] && shape.hidden >= hidden);
    require(isHidden, "a hidden field stays hidden", detail);
  }

  #view(stamp: number, shape: Shape): object {
    const lot = lotOf(stamp, shape);
    if (this.options.role === "operator") return lot;
    return Object.fromEntries(exposedFields(shape).map((field) => [field, lot[field]]));
  }

  #describe(what: string): string {
    const { role, log, via } = this.options;
    return `the ${role} at ${log} via ${via ?? "any way"} ${what}, after ${JSON.stringify(this.#last?.state)}`;
  }

  #count(what: string): void {
    this.#world.coverage.count(`readers: one ${what}`);
  }
}

function codeVersionAt(ledger: Ledger, { index }: Version): number {
  const key = handlerKeys.version();
  const entry = ledger.version(key.log, index)?.metadata.get(key.key);
  return entry === undefined ? 0 : key.decode(entry.value).version;
}

import { FanOut } from "../../../src/node/reading/fan-out.ts";
import { Session, type SessionNode } from "../../../src/node/sessions/session.ts";
import { Unread } from "../../../src/node/sessions/unread.ts";
import { everything } from "../../../src/protocol/auth/grant.ts";
import type { SessionState } from "../../../src/protocol/sessions/protocol.ts";
import { type AnswerOf, answerTo } from "../../../src/protocol/transport/answers.ts";
import { PermitPool } from "../../../src/protocol/transport/rate-limiter.ts";
import type { Request } from "../../../src/protocol/transport/requests.ts";
import type { Fleet } from "../fleet.ts";
import { type FakeBuffer, FakeWire, settled } from "./scene.ts";

const fanOutOptions = { pageRecords: 10, pageBytes: 10_000, roundBytes: 100_000, stallMs: 5_000 };

/** One socket at a node of a fleet, such as `main~8/2`. */
export class Station implements SessionNode {
  readonly lastCall = { ms: 0 };
  readonly fanOut: FanOut;
  readonly readerPermits = new PermitPool(100);
  readonly appendPermits = new PermitPool(8_388_608);
  readonly unread: Unread<FakeBuffer>;
  readonly wire = new FakeWire();
  readonly #session: Session;
  readonly #fleet: Fleet;
  readonly #name: string;

  constructor(fleet: Fleet, name: string, parts: Partial<SessionState> = {}) {
    this.#fleet = fleet;
    this.#name = name;
    this.fanOut = new FanOut(() => fleet.node(name).replica, fleet.host(name), fanOutOptions);
    this.unread = new Unread(fleet.host(name), () => false);
    const state = { kind: "session", cluster: "main", grant: everything, readers: [], ...parts } as const;
    this.#session = new Session(this.wire, this, state);
  }

  get firstSlot(): number {
    return this.#fleet.node(this.#name).replica?.slots.from ?? 0;
  }

  readonly ask = <R extends Request>(request: R): Promise<AnswerOf<R>> =>
    new Promise((resolve) => {
      this.#fleet.node(this.#name).request(request, 5_000, true, (one) => resolve(answerTo(request, one)));
    });

  readonly pause = (ms: number): Promise<void> =>
    new Promise((resolve) => this.#fleet.host(this.#name).after(ms, resolve));

  readonly now = (): number => this.#fleet.host(this.#name).now();

  charge(): void {}

  log(): void {}

  guard(run: () => void): void {
    run();
    this.fanOut.settled();
    this.#fleet.node(this.#name).followed(this.fanOut.hasReaders);
  }

  say(message: object): void {
    this.guard(() => this.#session.message(JSON.stringify(message)));
  }

  /** Lets two calls between nodes arrive, or a little time pass. */
  async step(): Promise<void> {
    let turns = 0;
    this.guard(() => this.#fleet.until(() => turns++ >= 2));
    await settled();
  }

  async until(isReached: () => boolean): Promise<void> {
    for (let steps = 0; !isReached(); steps += 1) {
      if (steps > 5_000) throw new Error(`never reached: ${isReached}`);
      await this.step();
    }
  }

  /** The answers to requests so far: the kind of each, or its problem. */
  get outcomes(): readonly string[] {
    const answers = this.wire.said.filter(({ kind }) => ["appended", "following", "error"].includes(kind));
    return answers.map(({ kind, problem }) => problem?.type.replace("/problems/", "") ?? kind);
  }

  /** Sends requests, and returns their outcomes. */
  async request(...messages: readonly object[]): Promise<readonly string[]> {
    const { length } = this.outcomes;
    for (const message of messages) this.say(message);
    await this.until(() => this.outcomes.length === length + messages.length);
    return this.outcomes.slice(length);
  }

  /** The texts of the records that a live reader has got. */
  texts(reader: number): readonly string[] {
    const pages = this.wire.said.filter((said) => said.kind === "records" && said.reader === reader);
    return pages.flatMap(({ records }) => records.map(({ data }: { data: string }) => data));
  }
}

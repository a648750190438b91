import { softInvariant } from "../../core/soft-invariant.ts";
import { Problem } from "../../protocol/http/problem.ts";
import { caughtUpAfter, type TailFormat } from "../../protocol/sessions/messages.ts";
import type { TailEnd, TailPosition } from "../../protocol/sessions/protocol.ts";
import { type SavedTail, sessionLimits } from "../../protocol/sessions/protocol.ts";
import type { PermitPool } from "../../protocol/transport/rate-limiter.ts";
import type { Page } from "../../protocol/transport/requests.ts";
import type { FanOut } from "../reading/fan-out.ts";
import type { Subscriber } from "../reading/replica.ts";

/**
 * The tails of one session, by their client's numbers. They share a connection, so a tail beyond its credit can block them all.
 */
export class SessionTails {
  readonly #fanOut: FanOut;
  readonly #permits: PermitPool;
  readonly #home: TailHome;
  /** The running tails. The one that has waited longest comes first. */
  readonly #tails = new Map<number, SessionTail>();
  /** The tails that have not begun yet, and the credit that each has by now, bytes. */
  readonly #reserved = new Map<number, number>();

  /** `permits` bounds all tails at the node. */
  constructor(fanOut: FanOut, permits: PermitPool, home: TailHome) {
    this.#permits = permits;
    this.#fanOut = fanOut;
    this.#home = home;
  }

  saved(): readonly SavedTail[] {
    return Array.from(this.#tails.values(), ({ id, position }) => ({ id, ...position }));
  }

  /** What may be sent for all tails together, bytes. */
  get credit(): number {
    let sum = 0;
    for (const { position } of this.#tails.values()) sum += position.credit;
    return sum;
  }

  /** The tails that sent more than their credit. */
  get overdrawn(): readonly SessionTail[] {
    return [...this.#tails.values()].filter(({ position }) => position.credit < 0);
  }

  /** Puts a tail that was served behind the others. */
  served(tail: SessionTail): void {
    this.#tails.delete(tail.id);
    this.#tails.set(tail.id, tail);
  }

  /** Whether the session may have `bytes` more credit, counting the tails that have not begun yet. */
  #mayHave(bytes: number): boolean {
    const reserved = [...this.#reserved.values()].reduce((sum, credit) => sum + credit, 0);
    return this.credit + reserved + bytes <= sessionLimits.credit;
  }

  /**
   * Until a tail begins, reserves its number and counts it towards the node's limit of tails. Runs `open`. Throws the problems
   * `tail-refused` and `too-many-requests`.
   */
  async reserve<T>(id: number, credit: number, open: () => Promise<T>): Promise<T> {
    const refused = (detail: string) => new Problem("tail-refused", detail);
    if (this.#tails.has(id) || this.#reserved.has(id)) throw refused(`The session has a tail ${id}.`);
    if (this.#tails.size + this.#reserved.size >= sessionLimits.tails)
      throw refused(`A session has at most ${sessionLimits.tails} tails.`);
    if (!this.#mayHave(credit))
      throw refused(`The tails of a session have at most ${sessionLimits.credit} bytes of credit.`);
    if (!this.#permits.hasRoom(this.#home.tenant, 1))
      throw new Problem("too-many-requests", "The node accepts no more tails of this tenant right now.");
    this.#reserved.set(id, credit);
    this.#permits.take(this.#home.tenant, 1);
    try {
      return await open();
    } catch (error) {
      this.#release(id);
      throw error;
    }
  }

  /** Ends a reservation, if the tail has one. */
  #release(id: number): void {
    if (this.#reserved.delete(id)) this.#permits.giveBack(this.#home.tenant, 1);
  }

  /** Begins a tail, and returns its position. A reserved tail also has the credit that came meanwhile. */
  begin(id: number, found: TailPosition): TailPosition {
    const position = { ...found, credit: this.#reserved.get(id) ?? found.credit };
    this.#release(id);
    const tail = new SessionTail(id, position, this.#home, this);
    this.#change(() => {
      this.#tails.set(id, tail);
      this.#permits.take(this.#home.tenant, 1);
      this.#fanOut.join(tail);
    });
    return position;
  }

  /** Ends a tail. Does nothing if it has ended. */
  end(id: number): void {
    const tail = this.#tails.get(id);
    if (tail === undefined) return;
    this.#change(() => {
      this.#tails.delete(id);
      this.#permits.giveBack(this.#home.tenant, 1);
      this.#fanOut.leave(tail);
    });
  }

  endAll(): void {
    for (const id of [...this.#reserved.keys()]) this.#release(id);
    for (const id of [...this.#tails.keys()]) this.end(id);
  }

  /** Gives credit to a tail. Does nothing if it has just ended. False: the session would have too much credit. */
  grant(id: number, bytes: number): boolean {
    const tail = this.#tails.get(id);
    const before = tail?.position.credit ?? this.#reserved.get(id);
    if (before === undefined) return true;
    if (!this.#mayHave(bytes)) return false;
    if (tail === undefined) this.#reserved.set(id, before + bytes);
    else this.#change(() => this.#fanOut.grant(tail, bytes));
    return true;
  }

  /** Makes all tails due. The tail that has waited longest is served first. */
  resume(): void {
    for (const tail of this.#tails.values()) this.#fanOut.join(tail);
  }

  /** Runs a change to the total credit of the tails. If the total was used up and is now positive, all tails become due. */
  #change(run: () => void): void {
    const wereHeldUp = this.credit <= 0;
    run();
    if (wereHeldUp && this.credit > 0) this.resume();
  }
}

/** What a tail needs from its session. */
export interface TailHome {
  readonly tenant: string;
  readonly format: TailFormat;
  deliver(message: string | Uint8Array): void;
  /** Whether the tenant has room for more records. If not, the tails of the session become due again when there is room. */
  askForRoom(): boolean;
  save(): void;
  ended(tail: SessionTail, why: TailEnd): void;
}

/** One tail of a session. */
export class SessionTail implements Subscriber {
  /** The client's number for the tail. */
  readonly id: number;
  position: TailPosition;
  readonly #home: TailHome;
  readonly #siblings: SessionTails;

  constructor(id: number, position: TailPosition, home: TailHome, siblings: SessionTails) {
    this.id = id;
    this.position = position;
    this.#home = home;
    this.#siblings = siblings;
  }

  get tenant(): string {
    return this.#home.tenant;
  }

  get credit(): number {
    const credit = Math.min(this.position.credit, this.#siblings.credit);
    return credit > 0 && !this.#home.askForRoom() ? 0 : credit;
  }

  /** A tail that waits for room is dropped like a tail without credit, so its client can continue at another node. */
  get heldUpBy(): readonly SessionTail[] {
    return this.position.credit > 0 && this.#siblings.credit <= 0 ? this.#siblings.overdrawn : [this];
  }

  move(position: TailPosition): void {
    // The snapshot that the tail found at first may have been deleted since.
    const mayGoBack = this.position.awaitsSnapshot === true;
    softInvariant(position.next >= this.position.next || mayGoBack, "a tail went back");
    this.position = position;
    this.#home.save();
  }

  send(page: Page): number {
    const { message, bytes } = this.#home.format.records(this.id, page);
    this.#siblings.served(this);
    this.#home.deliver(message);
    const caughtUp = caughtUpAfter(this.#home.format, page, this.position.catchUpTo);
    if (caughtUp !== undefined) this.#home.deliver(caughtUp);
    return bytes;
  }

  end(why: TailEnd): void {
    const message = this.#home.format.end(this.id, why, this.position);
    if (message !== null) this.#home.deliver(message);
    this.#home.ended(this, why);
  }
}

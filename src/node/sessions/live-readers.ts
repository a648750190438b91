/**
 * The live readers of one session, and their flow control. The client gives each reader credit in bytes, and
 * each page uses some of it.
 *
 * A page may overdraw a reader's credit. If all readers could do that at once, a client could give each of
 * them one byte and make the node buffer a full page for each. So a reader is only served while the session's
 * total credit is positive too. This means that one overdrawn reader can hold up the others.
 */

import { softInvariant } from "../../base/soft-invariant.ts";
import type { PermitPool } from "../../isolate/permit-pool.ts";
import { ProblemError } from "../../protocol/http/problem.ts";
import type { FollowMessage, FollowStateMessage } from "../../protocol/sessions/input.ts";
import { caughtUpMessage, type ReaderFormat, stateOutput } from "../../protocol/sessions/messages.ts";
import type {
  ReaderEnd,
  ReaderPosition,
  SocketContext,
  StateUpdate,
  Viewer,
} from "../../protocol/sessions/protocol.ts";
import { type SavedReader, sessionLimits } from "../../protocol/sessions/protocol.ts";
import type { PageResult } from "../../protocol/transport/requests.ts";
import type { FanOut } from "../reading/fan-out.ts";
import type { LogSubscriber } from "../reading/replica.ts";

/** What a reader follows. */
type Subject = Pick<ReaderPosition, "name" | "state">;

/** The live readers of one session, by the ids that the client chose. */
export class SessionReaders {
  readonly #fanOut: FanOut;
  readonly #permits: PermitPool;
  readonly #session: ReaderSession;
  /** The running readers. The one that has waited longest comes first. */
  readonly #readers = new Map<number, SessionReader>();
  /** The readers that have not started yet, with the credit that each has received so far. */
  readonly #reserved = new Map<number, Subject & { credit: number }>();

  /** `permits` limits the number of readers across all sessions of the node. */
  constructor(fanOut: FanOut, permits: PermitPool, session: ReaderSession) {
    this.#permits = permits;
    this.#fanOut = fanOut;
    this.#session = session;
  }

  saved(): readonly SavedReader[] {
    return Array.from(this.#readers.values(), ({ id, position }) => ({ id, ...position }));
  }

  /** The total credit of the running readers, in bytes. */
  get credit(): number {
    let sum = 0;
    for (const { position } of this.#readers.values()) sum += position.credit;
    return sum;
  }

  /** The readers that have received more than their credit. */
  get overdrawn(): readonly SessionReader[] {
    return [...this.#readers.values()].filter(({ position }) => position.credit < 0);
  }

  /** Moves a reader to the end of the queue. */
  served(reader: SessionReader): void {
    this.#readers.delete(reader.id);
    this.#readers.set(reader.id, reader);
  }

  /** Whether the session may have `bytes` more credit, counting the readers that have not begun yet. */
  #mayHave(bytes: number): boolean {
    const reserved = [...this.#reserved.values()].reduce((sum, { credit }) => sum + credit, 0);
    return this.credit + reserved + bytes <= sessionLimits.credit;
  }

  #hasRoomFor(added: Subject, { grant: { prefix }, schemas }: SocketContext): boolean {
    const { readers, readerBytes, bytesPerReader, bytesPerState } = sessionLimits;
    const all = [...this.saved(), ...this.#reserved.values(), added];
    const bytesOf = ({ name, state }: Subject): number =>
      bytesPerReader + name.length - prefix.length + (state ? bytesPerState + state.handler.length : 0);
    const bytes = all.reduce((sum, one) => sum + bytesOf(one), 0);
    // The schemas are in the attachment too, and only the application decides how many there are.
    const schemaBytes = schemas ? JSON.stringify(schemas).length : 0;
    return all.length <= readers && bytes + schemaBytes <= readerBytes;
  }

  /**
   * Reserves a reader's id, credit and permit, and then runs `open`. Opening takes time, so without a
   * reservation many concurrent requests could all pass the limits. Throws the problems `follow-refused` and
   * `too-many-requests`.
   */
  async reserve<T>(
    message: FollowMessage | FollowStateMessage,
    context: SocketContext,
    open: () => Promise<T>,
  ): Promise<T> {
    const { reader: id, log: name, credit } = message;
    const subject = {
      name,
      ...("handler" in message && { state: { handler: message.handler, seen: null } }),
    };
    const refused = (detail: string) => new ProblemError("follow-refused", detail);
    if (this.#readers.has(id) || this.#reserved.has(id))
      throw refused(`The session already has a reader with the id ${id}.`);
    if (!this.#hasRoomFor(subject, context))
      throw refused("The session has no room for another live reader.");
    if (!this.#mayHave(credit))
      throw refused(`A session can have at most ${sessionLimits.credit} bytes of credit.`);
    if (!this.#permits.hasRoom(this.#session.context, 1))
      throw new ProblemError("too-many-requests", "This user or tenant has too many live readers here.");
    this.#reserved.set(id, { ...subject, credit });
    this.#permits.take(this.#session.context, 1);
    try {
      return await open();
    } catch (error) {
      this.#release(id);
      throw error;
    }
  }

  /** Ends a reservation, if the reader has one. */
  #release(id: number): void {
    if (this.#reserved.delete(id)) this.#permits.giveBack(this.#session.context, 1);
  }

  /** Starts a reader and returns its position, including any credit that arrived since its reservation. */
  begin(id: number, found: ReaderPosition): ReaderPosition {
    const position = { ...found, credit: this.#reserved.get(id)?.credit ?? found.credit };
    this.#release(id);
    const reader = new SessionReader(id, position, this.#session, this);
    this.#change(() => {
      this.#readers.set(id, reader);
      this.#permits.take(this.#session.context, 1);
      this.#fanOut.join(reader);
    });
    return position;
  }

  /** Ends a reader, unless it has already ended. */
  end(id: number): void {
    const reader = this.#readers.get(id);
    if (reader === undefined) return;
    this.#change(() => {
      this.#readers.delete(id);
      this.#permits.giveBack(this.#session.context, 1);
      this.#fanOut.leave(reader);
    });
  }

  endAll(): void {
    for (const id of [...this.#reserved.keys()]) this.#release(id);
    for (const id of [...this.#readers.keys()]) this.end(id);
  }

  /**
   * Gives credit to a reader. Returns false if the session would exceed its limit. An unknown id is no error,
   * because the reader may have ended while the client's message was on its way.
   */
  grant(id: number, bytes: number): boolean {
    const reader = this.#readers.get(id);
    const reserved = this.#reserved.get(id);
    if (reader === undefined && reserved === undefined) return true;
    if (!this.#mayHave(bytes)) return false;
    if (reserved !== undefined) reserved.credit += bytes;
    if (reader !== undefined) this.#change(() => this.#fanOut.grant(reader, bytes));
    return true;
  }

  /** Queues all readers at the fan-out, starting with the one that has waited longest. */
  resume(): void {
    for (const reader of this.#readers.values()) this.#fanOut.join(reader);
  }

  /** Runs a change that affects the total credit, and resumes all readers if the total becomes positive. */
  #change(run: () => void): void {
    const wereHeldUp = this.credit <= 0;
    run();
    if (wereHeldUp && this.credit > 0) this.resume();
  }
}

/** What a reader needs from its session. */
export interface ReaderSession {
  readonly tenant: string;
  readonly format: ReaderFormat;
  readonly context: SocketContext;
  deliver(message: string | Uint8Array): void;
  /**
   * Whether the tenant and the user are below their limits of unread bytes (see `unread.ts`). If not, the
   * session's readers are resumed once they are.
   */
  askForRoom(): boolean;
  save(): void;
  ended(reader: SessionReader, why: ReaderEnd): void;
}

/** One live reader of a session. */
export class SessionReader implements LogSubscriber {
  /** The id that the client chose. */
  readonly id: number;
  position: ReaderPosition;
  readonly #session: ReaderSession;
  readonly #siblings: SessionReaders;

  constructor(id: number, position: ReaderPosition, session: ReaderSession, siblings: SessionReaders) {
    this.id = id;
    this.position = position;
    this.#session = session;
    this.#siblings = siblings;
  }

  get tenant(): string {
    return this.#session.tenant;
  }

  get subject(): string | undefined {
    return this.#session.context.subject;
  }

  get credit(): number {
    const credit = Math.min(this.position.credit, this.#siblings.credit);
    return credit > 0 && !this.#session.askForRoom() ? 0 : credit;
  }

  /**
   * A reader whose tenant has too many unread bytes blames itself. It is eventually dropped like a reader
   * without credit, so its client can continue at another node.
   */
  get heldUpBy(): readonly SessionReader[] {
    return this.position.credit > 0 && this.#siblings.credit <= 0 ? this.#siblings.overdrawn : [this];
  }

  move(position: ReaderPosition): void {
    // If the application's snapshot was deleted since the reader found it, the reader starts further back.
    const mayGoBack = this.position.awaitsSnapshot === true;
    softInvariant(position.next >= this.position.next || mayGoBack, "a reader went back");
    this.position = position;
    this.#session.save();
  }

  send(page: PageResult): number {
    const { message, bytes } = this.#session.format.records(this.id, page);
    this.#siblings.served(this);
    this.#session.deliver(message);
    const caughtUp = caughtUpMessage(this.#session.format, page, this.position.catchUpTo);
    if (caughtUp !== undefined) this.#session.deliver(caughtUp);
    return bytes;
  }

  get viewer(): Viewer {
    return this.#session.context;
  }

  sendState(update: StateUpdate): number {
    const { message, bytes } = stateOutput(this.#session.context.kind, this.id, update);
    this.#siblings.served(this);
    this.#session.deliver(message);
    return bytes;
  }

  end(why: ReaderEnd): void {
    const message = this.#session.format.end(this.id, why, this.position);
    if (message !== null) this.#session.deliver(message);
    this.#session.ended(this, why);
  }
}

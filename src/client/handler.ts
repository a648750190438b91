import type { Connection } from "./connection.ts";
import type { Signalled } from "./options.ts";

/** A function that the Worker has declared with `handle`, and how far it is. */
export interface HandlerState extends Pick<HandlerLog, "lag" | "lastError"> {
  /** The name in its declaration. */
  readonly name: string;
  /** The names of its logs. */
  readonly pattern: string;
  /** Paused, or the status of its worst log. */
  readonly status: "paused" | HandlerLog["status"];
  /** The log of its dead letters. It exists from the first letter on. */
  readonly deadLetterLog: string;
  /** How many records that log has. */
  readonly deadLetters: number;
  /** At most 100 of its logs, the worst first. */
  readonly logs: readonly HandlerLog[];
  /** False: a shard has more than 5,000 of its logs, and `lag` counts only some. All logs are handled anyway. */
  readonly logsComplete: boolean;
}

/** How far a handler is in one log. */
export interface HandlerLog {
  /** The log's name. */
  readonly name: string;
  /** The next record that the handler gets. */
  readonly position: number;
  /** How many records are not handled yet. */
  readonly lag: number;
  /** A `failing` log is tried again. A `stopped` one waits for `resume` or `replay`. */
  readonly status: "active" | "failing" | "stopped";
  /** The newest failure. It stays after the log has gone on. */
  readonly lastError: HandlerError | null;
}

/** A failed call of a handler. */
export interface HandlerError {
  /** The log's name. */
  readonly log: string;
  /** The call's first record. */
  readonly seq: number;
  /** What the handler threw, up to 500 characters. */
  readonly message: string;
  /** Ms since the epoch. */
  readonly at: number;
}

/** The JSON of a record in `dead-letters/NAME`. */
export interface DeadLetter<Json = unknown> {
  /** The handler's name. */
  readonly handler: string;
  /** The log of the record that has failed. */
  readonly log: string;
  /** Its position there. */
  readonly seq: number;
  /** What the handler threw last, or which records were trimmed. */
  readonly error: string;
  /** How often the record has failed. */
  readonly attempts: number;
  /** The record as the HTTP API gives it. Null: it was trimmed, or the letter would exceed 1 MiB. */
  readonly record: {
    readonly seq: number;
    readonly timestamp: number;
    readonly headers: Readonly<Record<string, string>>;
    readonly json?: Json;
    readonly data?: string;
    readonly base64?: string;
  } | null;
}

/** Which records a handler gets again. */
export interface ReplayOptions extends Signalled {
  /** Only this log. It may also move forward, to skip records. @default all logs, which only move back */
  readonly log?: string | undefined;
  /** A time, or with `log` a sequence number. @default "earliest" */
  readonly from?: "earliest" | Date | number | undefined;
}

/** Controls a handler. It needs an admin token for all logs. The methods throw `handler-not-found` for an unknown name. */
export class Handler {
  /** The name in its declaration. */
  readonly name: string;
  readonly #connection: Connection;

  constructor(name: string, connection: Connection) {
    this.name = name;
    this.#connection = connection;
  }

  /**
   * Takes no more batches. Those in flight are finished.
   * @example await client.handler("invoicing").pause();
   */
  pause({ signal }: Signalled = {}): Promise<void> {
    return this.#send("pause", {}, signal);
  }

  /**
   * Ends a pause, and tries failing and stopped logs again at once.
   * @example await client.handler("invoicing").resume();
   */
  resume({ signal }: Signalled = {}): Promise<void> {
    return this.#send("resume", {}, signal);
  }

  /**
   * Gives records to the handler again, with the same ids. A paused handler stays paused.
   * @example await client.handler("invoicing").replay({ from: new Date("2026-01-31") });
   */
  replay({ log, from = "earliest", signal }: ReplayOptions = {}): Promise<void> {
    const start = from instanceof Date ? { timestamp: from.getTime() } : from !== "earliest" && { seq: from };
    return this.#send("replay", { log, ...start }, signal);
  }

  #send(action: string, fields: object, signal: AbortSignal | undefined): Promise<void> {
    const call = { json: fields, signal, isRepeatable: action !== "replay" };
    return this.#connection.ask("POST", `handlers/${encodeURIComponent(this.name)}/${action}`, call);
  }
}

import { waitFor } from "./wait.ts";

// biome-ignore lint/suspicious/noExplicitAny: tests look into whatever was said
export type Said = any;

interface Closed {
  readonly code: number;
  readonly reason: string;
}

const polling = { interval: 10 };

/** What a client hears over a WebSocket, and waits for. */
export abstract class Conversation {
  readonly said: Said[] = [];
  /** The same, as they came. */
  readonly saidTexts: string[] = [];
  closed: Closed | null = null;

  /** The client's end; its events go to `heard` and `ended`. */
  protected abstract readonly socket: { send(text: string): void };

  protected heard(data: unknown): void {
    const text = String(data);
    this.saidTexts.push(text);
    this.said.push(JSON.parse(text));
  }

  protected ended({ code, reason }: Closed): void {
    this.closed = { code, reason };
  }

  say(message: unknown): void {
    this.sayText(JSON.stringify(message));
  }

  sayText(text: string): void {
    this.socket.send(text);
  }

  of(kind: string): readonly Said[] {
    return this.said.filter((message) => message.kind === kind);
  }

  /** Waits for the given number of messages of one kind, and returns the last. */
  async until(kind: string, count = 1): Promise<Said> {
    return waitFor(() => {
      const found = this.of(kind);
      if (found.length < count)
        throw new Error(
          `only ${JSON.stringify(this.said.slice(-3))}, closed: ${JSON.stringify(this.closed)}`,
        );
      return found.at(-1);
    }, polling);
  }

  async untilClosed(): Promise<Closed> {
    return waitFor(() => {
      if (this.closed === null) throw new Error("the socket is open");
      return this.closed;
    }, polling);
  }

  /** The texts of all records so far, in the order in which they came. */
  texts(reader: number): readonly string[] {
    const mine = this.of("records").filter((message) => message.reader === reader);
    return mine.flatMap(({ records }) => records.map(({ data }: { data: string }) => data));
  }

  async untilTexts(reader: number, count: number): Promise<readonly string[]> {
    return waitFor(() => {
      const texts = this.texts(reader);
      if (texts.length < count) throw new Error(`only ${texts.length} records`);
      return texts;
    }, polling);
  }
}

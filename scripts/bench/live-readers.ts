import { runAtFixedRate } from "../../src/tools/cli/measure.ts";
import type { Seen } from "../live-readers/follow-events.ts";
import { followSocket } from "../live-readers/follow-socket.ts";
import type { Server, Work, Works } from "./contender.ts";
import { loadResult } from "./load.ts";

/** Makes a log, and returns the path at which its records are appended and followed. */
type MakeLog = (server: Server, name: string) => Promise<string>;

interface Audience {
  readonly readers: number;
  /** Records a second. */
  readonly rate: number;
}

/** Connections that follow a log, while records are appended at a steady rate. */
export const following = (makeLog: MakeLog): Works => ({
  "follow-1": followWork(makeLog, { readers: 1, rate: 20 }, "delays"),
  "follow-100": followWork(makeLog, { readers: 100, rate: 100 }, "delays"),
  "follow-1000": followWork(makeLog, { readers: 1_000, rate: 20 }, "delays"),
  "follow-append": followWork(makeLog, { readers: 1_000, rate: 20 }, "appends"),
});

/**
 * Measures how long records are on the way from their writer to each live reader, or how long their appends
 * take.
 */
function followWork(makeLog: MakeLog, { readers, rate }: Audience, measured: "delays" | "appends"): Work {
  let log = new URL("about:blank");
  let see = (_sentAt: number): void => {};
  let audience: Readers | null = null;
  return {
    records: 1,
    async prepare(server) {
      log = new URL(await makeLog(server, `bench-readers-${readers}-${measured}`), server.url);
      audience = new Readers(log, readers, (sentAt) => see(sentAt));
      await audience.connect();
    },
    async run(_server, seconds) {
      await audience?.connect();
      const startedAt = performance.now();
      const delaysMs: number[] = [];
      const { promise: allSeen, resolve } = Promise.withResolvers<void>();
      const deliveries = Math.ceil(rate * seconds) * readers;
      see = (sentAt) => {
        if (delaysMs.push(performance.now() - sentAt) === deliveries) resolve();
      };
      const appendsMs = await runAtFixedRate({ rate, seconds }, () => append(log));
      await allSeen;
      return loadResult(measured === "delays" ? delaysMs : appendsMs, performance.now() - startedAt);
    },
  };
}

/**
 * The live readers of a log. They stay until the server ends, or another workload crashes the node that they
 * are at.
 */
class Readers {
  readonly #log: URL;
  readonly #see: (sentAt: number) => void;
  /** Where those that are not connected go on. */
  #closed: number[];

  constructor(log: URL, count: number, see: (sentAt: number) => void) {
    this.#log = log;
    this.#see = see;
    this.#closed = Array(count).fill(0);
  }

  /** Resolves when all are connected. */
  async connect(): Promise<void> {
    await Promise.all(this.#closed.splice(0).map((from) => this.#follow(from)));
  }

  #follow(from: number): Promise<void> {
    const { signal } = new AbortController();
    let next = from;
    const onRecord = ({ seq, data }: Seen): void => {
      next = seq + 1;
      this.#see(Number(data));
    };
    return new Promise((onOpen, reject) => {
      followSocket({ url: this.#log, from, signal, onOpen, onRecord })
        .catch(reject)
        .finally(() => this.#closed.push(next));
    });
  }
}

/**
 * The record has 100 bytes, and says when it was sent. Returns the time until the answer, in milliseconds.
 */
async function append(log: URL): Promise<number> {
  const sentAt = performance.now();
  const headers = { "content-type": "text/plain" };
  const response = await fetch(log, { method: "POST", headers, body: String(sentAt).padEnd(100) });
  await response.arrayBuffer();
  if (!response.ok) throw new Error(`An append beside live readers: ${response.status}`);
  return performance.now() - sentAt;
}

import { pause, unlessAborted } from "../../../src/client/pause.ts";
import { recordsPath } from "../cluster.ts";
import { RECORD } from "../works.ts";
import { type Client, RETRY_MS } from "./client.ts";

/**
 * A kind of request, on an empty log of its own. It returns a function that makes one request, with all its
 * retries.
 */
export type Kind = (client: Client, log: string) => () => Promise<unknown>;

export const plainAppend: Kind = (client, log) => () => client.append(log);

/** The kinds whose shortest path is that of an append. */
export const basicKinds: Readonly<Record<string, Kind>> = {
  "plain-append": plainAppend,
  "producer-append"(client, log) {
    let seq = 0;
    return () =>
      client.append(log, { "Producer-Id": "bench", "Producer-Epoch": "0", "Producer-Seq": String(seq++) });
  },
  read: (client, log) => () => client.read(log),
};

/**
 * A reader that begins together with an append. `follow` says whether one connection has brought the record.
 */
function newReader(
  follow: (client: Client, path: string, start: { log: string; from: number }) => Promise<boolean>,
): Kind {
  return (client, log) => {
    let next = 0;
    const read = async (): Promise<void> => {
      while (!(await follow(client, `${recordsPath(log)}?from=${next}`, { log, from: next })))
        await pause(RETRY_MS, client.signal);
    };
    return async () => {
      const [seq] = await Promise.all([client.append(log), read()]);
      next = seq + 1;
    };
  };
}

/** The kinds that keep no connection from one request to the next. */
export const newKinds: Readonly<Record<string, Kind>> = {
  ...basicKinds,
  list: (client) => () => client.ask("/v1/logs?limit=1"),
  status: (client) => () => client.ask("/v1/cluster"),
  consumer: (client, log) => () =>
    client.ask(`/v1/logs/${log}/consumers/bench`, {
      method: "PUT",
      headers: { "Content-Type": "application/json" },
      body: JSON.stringify({ lease: { holder: "bench", ttl_ms: 60_000 } }),
    }),
  backup: (client) => async () => {
    const reader = (await client.open("/v1/cluster/backup")).body?.getReader();
    await reader?.read();
    await reader?.cancel();
  },
  "new-poll": newReader(async (client, path) => (await client.ask(`${path}&wait=30000`)).includes(RECORD)),
  "new-events": newReader(async (client, path) => {
    const { body } = await client.open(path, { headers: { Accept: "text/event-stream" } });
    let text = "";
    for await (const piece of body?.pipeThrough(new TextDecoderStream()) ?? []) {
      text += piece;
      if (text.includes(RECORD)) return true;
    }
    return false;
  }),
  "new-socket": newReader((client, _path, start) => {
    const socket = client.socket(`/v1/sessions?log=${start.log}`);
    const { promise, resolve } = Promise.withResolvers<boolean>();
    socket.addEventListener("message", ({ data }) => {
      const { kind } = JSON.parse(String(data));
      if (kind === "welcome") socket.send(JSON.stringify({ kind: "follow", reader: 0, ...start }));
      else if (kind !== "following") resolve(kind === "records");
    });
    socket.addEventListener("close", () => resolve(false));
    return unlessAborted(promise, client.signal).finally(() => socket.close());
  }),
  "new-session":
    ({ newLibrary, signal }, log) =>
    () => {
      const producer = newLibrary().log(log).producer({ signal });
      producer.append({ data: RECORD });
      return producer.close();
    },
};

/** A live reader. A request lasts from the start of an append until the reader has its record. */
function openReader(via: "poll" | "events" | "websocket"): Kind {
  return (client, log) => {
    const records = client.library
      .log(log)
      .tail({ from: 0, via, signal: client.signal })
      [Symbol.asyncIterator]();
    // The reader always waits for the next record, so that its long poll is open between two requests too.
    const wait = () => {
      const next = records.next();
      next.catch(() => undefined);
      return next;
    };
    let waiting = wait();
    return async () => {
      const seq = await client.append(log);
      for (let seen = -1; seen < seq; waiting = wait()) {
        const { done, value } = await waiting;
        if (done) throw new Error(`The reader of ${log} has ended.`);
        seen = value.seq;
      }
    };
  };
}

/**
 * The kinds whose connection is open before the fault. The package's client decides when it abandons a
 * connection.
 */
export const openKinds: Readonly<Record<string, Kind>> = {
  "open-poll": openReader("poll"),
  "open-events": openReader("events"),
  "open-socket": openReader("websocket"),
  "open-session"({ library, signal }, log) {
    const producer = library.log(log).producer({ signal });
    return () => producer.append({ data: RECORD });
  },
};

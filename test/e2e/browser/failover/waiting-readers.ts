/** The event sources of npm. Each waits at the tail of a quiet log, and gets no record before the fault. */

import { EventSource as EventSource3 } from "eventsource";
import { EventSource as EventSource4 } from "eventsource-4";
import { createEventSource } from "eventsource-client";
import { expect, onTestFinished } from "vitest";
import { Timberline } from "../../../../src/client/timberline.ts";
import type { Client } from "./senders.ts";

type Follow = (url: string, send: typeof fetch, onData: (data: string) => void) => { close(): void };

const waiting = (follow: Follow): Client => ({
  async run({ url, log, words }) {
    const written = new Timberline({ url, retryForMs: 120_000 }).log(log);
    await written.create();
    const received: string[] = [];
    const appended = Promise.withResolvers<void>();
    // A reconnect arrives only after the records, so a reader that starts at the tail again misses them.
    const send: typeof fetch = async (...request) => {
      if (received.length > 0) await appended.promise;
      return fetch(...request);
    };
    const source = follow(`${url}/v1/logs/${log}/records?from=tail`, send, (data) => received.push(data));
    onTestFinished(() => source.close());
    await expect.poll(() => received).not.toEqual([]);
    await written.append(await Array.fromAsync(words, (json) => ({ json })));
    appended.resolve();
    return async () => received.join();
  },
});

const standard = (Source: typeof EventSource3 | typeof EventSource4): Client =>
  waiting((url, fetch, onData) => {
    const source = new Source(url, { fetch });
    for (const event of ["caught-up", "record"])
      source.addEventListener(event, (message) => onData((message as MessageEvent).data));
    return source;
  });

export const waitingReaders: Record<string, Client> = {
  "eventsource 3": standard(EventSource3),
  "eventsource 4": standard(EventSource4),
  "eventsource-client": waiting((url, fetch, onData) =>
    createEventSource({ url, fetch, onMessage: ({ data }) => onData(data) }),
  ),
};

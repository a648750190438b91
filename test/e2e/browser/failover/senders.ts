/** Other people's senders, with their default options. */

import { toDurableStreamResponse } from "@durable-streams/aisdk-transport";
import { DurableStream, IdempotentProducer } from "@durable-streams/client";
import { createStateSchema, createStreamDB } from "@durable-streams/state/db";
import { toDurableChatSessionResponse } from "@durable-streams/tanstack-ai-transport";
import { YjsProvider } from "@durable-streams/y-durable-streams";
import { YjsServer } from "@durable-streams/y-durable-streams/server";
import { CloudEvent, emitterFor, httpTransport } from "cloudevents";
import { createWriteStream } from "pino-http-send";
import { expect, onTestFinished } from "vitest";
import winston from "winston";
import { Doc } from "yjs";
import { z } from "zod";

/** One client's part in a fault. */
export interface Part {
  readonly url: string;
  /** A name that nobody else uses. */
  readonly log: string;
  /** Distinct words at a steady pace, from before the fault until after it. */
  readonly words: AsyncIterable<string>;
}

export interface Client {
  /** Whether it sends words concurrently. Each must still arrive once. */
  readonly mayReorder?: true;
  /** Returns a function that gets all that has arrived, unless that is just the log. */
  run(part: Part): Promise<(() => Promise<string>) | undefined>;
}

const ingestUrl = ({ url, log }: Part): string => `${url}/v1/logs/${log}/ingest`;
const streamUrl = ({ url, log }: Part): string => `${url}/v1/stream/${log}`;

async function* chunks(type: string, { words }: Part) {
  for await (const delta of words) yield { type, delta };
}

export const senders: Record<string, Client> = {
  "a plain POST": {
    async run({ url, log, words }) {
      for await (const body of words) {
        const response = await fetch(`${url}/v1/logs/${log}/records`, { method: "POST", body });
        expect(response.ok, await response.text()).toBe(true);
      }
    },
  },

  StreamDB: {
    async run(part) {
      const schema = z.object({ id: z.int(), word: z.string() });
      const state = createStateSchema({ words: { schema, type: "word", primaryKey: "id" } });
      const streamOptions = { url: streamUrl(part), contentType: "application/json" };
      await DurableStream.create(streamOptions);
      const db = createStreamDB({ streamOptions, state });
      onTestFinished(() => db.close());
      await db.preload();
      let id = 0;
      for await (const word of part.words)
        await db.stream.append(JSON.stringify(state.words.insert({ value: { id: id++, word } })));
      await expect.poll(() => db.collections.words.size).toBe(id);
    },
  },

  IdempotentProducer: {
    async run(part) {
      const stream = await DurableStream.create({ url: streamUrl(part), contentType: "application/json" });
      const producer = new IdempotentProducer(stream, "writer");
      for await (const word of part.words) producer.append(JSON.stringify(word));
      await producer.flush();
    },
  },

  winston: {
    mayReorder: true,
    async run(part) {
      const { hostname: host, port, pathname: path } = new URL(ingestUrl(part));
      const transports = [new winston.transports.Http({ host, port: Number(port), path })];
      const logger = winston.createLogger({ transports });
      for await (const word of part.words) logger.info(word);
    },
  },

  CloudEvents: {
    async run(part) {
      const emit = emitterFor(httpTransport(ingestUrl(part)));
      for await (const word of part.words)
        await emit(new CloudEvent({ type: "said", source: "/", data: { word } }));
    },
  },

  "pino-http-send": {
    mayReorder: true,
    async run(part) {
      const lines = createWriteStream({ url: ingestUrl(part) });
      // It sends a request for every ten lines.
      for await (const msg of part.words) lines.write(`${JSON.stringify({ msg })}\n${"{}\n".repeat(9)}`);
    },
  },

  "the AI SDK's transport": {
    async run(part) {
      const source = chunks("text-delta", part);
      await toDurableStreamResponse({ source, stream: { writeUrl: streamUrl(part) }, mode: "await" });
    },
  },

  "TanStack AI's transport": {
    async run(part) {
      const responseStream = chunks("TEXT_MESSAGE_CONTENT", part);
      const stream = { writeUrl: streamUrl(part) };
      await toDurableChatSessionResponse({ stream, newMessages: [], responseStream, mode: "await" });
    },
  },

  "Yjs with two editors": {
    mayReorder: true,
    async run({ url, log, words }) {
      const server = new YjsServer({ dsServerUrl: url, host: "127.0.0.1", port: 0 });
      const baseUrl = `${await server.start()}/v1/yjs/app`;
      const editors = [new Doc(), new Doc()].map((doc) => new YjsProvider({ doc, baseUrl, docId: log }));
      onTestFinished(async () => {
        await Promise.all(editors.map((editor) => editor.disconnect()));
        await server.stop();
      });
      await expect.poll(() => editors.every(({ synced }) => synced)).toBe(true);
      const texts = editors.map(({ doc }) => doc.getText());
      let turn = 0;
      for await (const word of words) texts[turn++ % 2]?.insert(0, word);
      // If the editors disagree, some words count twice.
      return async () => [...new Set(texts.map(String))].join();
    },
  },
};

import { Chat } from "@ai-sdk/react";
import { type ChatInit, DefaultChatTransport, type HttpChatTransportInitOptions, type UIMessage } from "ai";
import { type ChatRoute, resumableTransport } from "../../../../src/client/ai/index.ts";

export type Tab = Awaited<ReturnType<typeof loadTab>>;

/**
 * A page of the user `ann` that has loaded its messages, and has not resumed yet. It has the SDK's real
 * `Chat`.
 */
export async function loadTab(
  route: ChatRoute<UIMessage>,
  id: string,
  init: ChatInit<UIMessage> = {},
  options: HttpChatTransportInitOptions<UIMessage> = {},
) {
  const messages = await route.messages("ann", id);
  /** The types of the chunks that have arrived. */
  const received: string[] = [];
  class Watched extends DefaultChatTransport<UIMessage> {
    protected override processResponseStream(bytes: ReadableStream<Uint8Array>) {
      return super.processResponseStream(bytes).pipeThrough(
        new TransformStream({
          transform(chunk, controller) {
            received.push(chunk.type);
            controller.enqueue(chunk);
          },
        }),
      );
    }
  }
  const transport = resumableTransport(Watched, {
    ...options,
    api: `http://app.test/chat?id=${id}`,
    messages,
    headers: { User: "ann" },
    fetch: (url: string | URL | Request, sent?: RequestInit) => route.fetch(new Request(url, sent)),
  });
  return Object.assign(new Chat({ id, messages, transport, ...init }), { server: transport, received });
}

import { useAISDKError } from "@assistant-ui/ai-sdk";
import type { AssistantRuntime } from "@assistant-ui/core";
import { AssistantProviderBase } from "@assistant-ui/core/react";
import type { UIMessage } from "ai";
import { type FunctionComponent, createElement as h, StrictMode, useSyncExternalStore } from "react";
import { createRoot } from "react-dom/client";

type UseRuntime = (id: string, saved: UIMessage[]) => { runtime: AssistantRuntime; stop: () => void };

const id = String(new URLSearchParams(location.search).get("id"));
const saved: UIMessage[] = JSON.parse(document.querySelector("#saved")?.textContent ?? "");

/** Shows the chat of the library that the page's path names. Both look like the `Chat` of the guide. */
export function mount(
  Chat: FunctionComponent<{ id: string; saved: UIMessage[] }>,
  useRuntime: UseRuntime,
): void {
  const chats = {
    "/useChat": h(Chat, { id, saved }),
    "/assistant-ui": h(Assistant, { useRuntime }),
  };
  const chat = chats[location.pathname as keyof typeof chats];
  createRoot(document.querySelector("main") as HTMLElement).render(h(StrictMode, null, chat));
}

function Assistant({ useRuntime }: { useRuntime: UseRuntime }) {
  const { runtime, stop } = useRuntime(id, saved);
  return h(AssistantProviderBase, { runtime }, h(Thread, { runtime, stop }));
}

function Thread({ runtime: { thread }, stop }: ReturnType<UseRuntime>) {
  const { messages, isRunning } = useSyncExternalStore(thread.subscribe, thread.getState);
  return h(View, {
    isRunning,
    error: useAISDKError(),
    messages: messages.map(({ content }) => content),
    send: (text) => thread.append(text),
    // The button `ComposerPrimitive.Cancel` calls its `onClick`, and then cancels.
    stop() {
      stop();
      thread.cancelRun();
    },
  });
}

interface ViewProps {
  readonly messages: readonly (readonly object[])[];
  readonly isRunning: boolean;
  readonly error: Error | undefined;
  send(text: string): void;
  stop(): void;
}

function View({ messages, isRunning, error, send, stop }: ViewProps) {
  return h(
    "form",
    { action: (form: FormData) => void send(String(form.get("question"))) },
    ...messages.map((parts) =>
      h("p", null, ...parts.map((part) => ("text" in part ? String(part.text) : ""))),
    ),
    error && h("div", { role: "alert" }, error.message),
    h("input", { name: "question" }),
    isRunning && h("button", { type: "button", onClick: stop }, "Stop"),
  );
}

import type { FollowOptions, Seen } from "./follow-events.ts";

/** Credit is returned in portions of this size, bytes: half of the initial credit of a live reader. */
const GRANT_BYTES = 32_768;

interface Message {
  readonly kind: string;
  readonly records?: readonly Seen[];
  readonly bytes?: number;
}

/** Follows a log in a session of its own, until either ends. Throws if it breaks. */
export function followSocket({ url, from, signal, onOpen, onRecord }: FollowOptions): Promise<void> {
  const log = decodeURIComponent(url.pathname.split("/").at(-2) ?? "");
  const address = new URL(`/v1/sessions?log=${log}`, url);
  address.protocol = url.protocol.replace("http", "ws");
  const socket = new WebSocket(address, "timberline.v1");
  let taken = 0;
  socket.addEventListener("message", ({ data }) => {
    const { kind, records = [], bytes = 0 } = JSON.parse(data as string) as Message;
    if (kind === "welcome") socket.send(JSON.stringify({ kind: "follow", reader: 0, log, from }));
    else if (kind === "following") onOpen();
    else if (kind !== "records") socket.close();
    for (const record of records) onRecord(record);
    taken += bytes;
    if (taken < GRANT_BYTES) return;
    socket.send(JSON.stringify({ kind: "credit", reader: 0, bytes: taken }));
    taken = 0;
  });
  signal.addEventListener("abort", () => socket.close(), { once: true });
  return new Promise((resolve, reject) => {
    socket.addEventListener("close", () => resolve());
    socket.addEventListener("error", () => reject(new Error(`the socket to ${url.pathname} broke`)));
  });
}

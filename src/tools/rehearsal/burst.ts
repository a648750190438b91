import { pause } from "../../client/pause.ts";
import { TRIAL_RECORD_BYTES } from "./protocol.ts";

export const BURST_APPENDS = 100;

/**
 * The gap between appends. Without it, they could all arrive before the first is forwarded to the leader.
 * That would hide a session that waits for one response before it forwards the next append.
 */
const GAP_MS = 2;

/** What the WebSockets of Node and of workerd have in common. */
interface Socket {
  send(text: string): void;
  close(code: number): void;
  addEventListener(type: "message" | "close", hear: (event: object) => void): void;
}

/** Pipelines appends over a new session, and then closes it. Returns the highest latency in milliseconds. */
export function slowestOfBurst(socket: Socket, log: string): Promise<number> {
  const sentAt: number[] = [];
  const tookMs: number[] = [];
  const send = async (): Promise<void> => {
    for (let id = 0; id < BURST_APPENDS; id += 1) {
      sentAt.push(performance.now());
      socket.send(
        JSON.stringify({ kind: "append", id, log, records: [{ data: "x".repeat(TRIAL_RECORD_BYTES) }] }),
      );
      await pause(GAP_MS);
    }
  };
  return new Promise<number>((resolve, reject) => {
    socket.addEventListener("close", () => reject(new Error("The session ended early.")));
    socket.addEventListener("message", (event) => {
      const text = String(Reflect.get(event, "data"));
      const { kind, id } = JSON.parse(text);
      if (kind === "welcome") send().catch(reject);
      else if (kind === "appended") tookMs.push(performance.now() - (sentAt[id] ?? 0));
      else reject(new Error(text));
      if (tookMs.length === BURST_APPENDS) resolve(Math.max(...tookMs));
    });
  }).finally(() => socket.close(1000));
}

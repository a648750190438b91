import { setTimeout } from "node:timers/promises";
import type { Scene } from "../world/scene.ts";

const retryMs = 50;

export interface FinalResponse {
  readonly status: number;
  readonly text: string;
}

/** Repeats a request until it is carried out or refused. Returns null if the scene is over. */
export async function untilAnswered(
  scene: Scene,
  url: URL,
  init: RequestInit,
): Promise<FinalResponse | null> {
  while (!scene.over.aborted) {
    try {
      const response = await fetch(url, { ...init, signal: scene.requestTimeout() });
      const answer = { status: response.status, text: await response.text() };
      // 408: the body was late. 429: too much is in flight.
      const isOpen = answer.status >= 500 || answer.status === 408 || answer.status === 429;
      if (!isOpen && !isMisdated(scene, answer)) return answer;
    } catch (error) {
      scene.say(() => `${url.pathname}: ${String((error as Error).cause ?? error)}`);
    }
    await setTimeout(retryMs);
  }
  return null;
}

const isMisdated = ({ mayMisdate }: Scene, { status, text }: FinalResponse): boolean =>
  status === 409 && text.includes("/problems/overtaken") && mayMisdate;

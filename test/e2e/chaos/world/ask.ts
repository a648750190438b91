import type { Scene } from "./scene.ts";

/** How long a request for a fault may take. */
const requestMs = 10_000;

/** The request may fail, because another fault may have been faster. */
export async function ask(scene: Scene, method: string, path: string, value?: unknown): Promise<unknown> {
  const signal = AbortSignal.timeout(requestMs);
  const init = { method, signal, headers: { "Content-Type": "application/json" } };
  const body = value === undefined ? {} : { body: JSON.stringify(value) };
  try {
    const response = await fetch(new URL(path, scene.cluster.url), { ...init, ...body });
    const text = await response.text();
    scene.say(() => `${path}: ${response.status} ${text.slice(0, 200)}`);
    return text === "" ? null : JSON.parse(text);
  } catch (error) {
    scene.say(() => `${path}: ${String(error)}`);
    return null;
  }
}

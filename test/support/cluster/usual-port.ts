import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { setTimeout } from "node:timers/promises";

/** Other tests need the port too, but not for long. */
const attemptsMax = 900;
const pauseMs = 100;

/** Holds port 8787, as another program may. If one does all the time, that is as good. */
export async function holdUsualPort(): Promise<Server> {
  for (let attempt = 1; ; attempt += 1) {
    const server = createServer().listen(8787, "127.0.0.1");
    const isHeld = await once(server, "listening").then(
      () => true,
      () => false,
    );
    if (isHeld || attempt === attemptsMax) return server;
    await setTimeout(pauseMs);
  }
}

/**
 * The workerd of January 2026, which was the last to have Cloudflare's clock: it never passes a pending
 * timer. Later versions leave that to their host, and the local server doesn't do it.
 */
import { Miniflare } from "miniflare-january";

/** It waits in a Worker of its own, so that a delay is no timer of its caller. */
const delay = `export default {
  async fetch({ url }) {
    await scheduler.wait(Number(new URL(url).pathname.slice(1)));
    return new Response(null);
  },
};`;

interface JanuaryOptions {
  /** One bundled module. `DELAY.fetch("https://delay/50")` takes 50 ms there. */
  readonly script: string;
  /** Binding name to class name. */
  readonly objects: Readonly<Record<string, string>>;
  readonly vars: Readonly<Record<string, string>>;
}

export async function startJanuary({ script, objects, vars }: JanuaryOptions) {
  const compatibilityDate = "2026-01-30";
  // Locally, only `performance.now` reads the runtime's clock.
  const contents = `Date.now = () => performance.now();\n${script}`;
  const miniflare = new Miniflare({
    host: "127.0.0.1",
    cf: false,
    handleStructuredLogs: ({ message }: { message: string }) => console.log(message),
    workers: [
      {
        name: "january",
        compatibilityDate,
        compatibilityFlags: ["enable_request_signal", "no_web_socket_compression", "nodejs_als"],
        modules: [{ type: "ESModule", path: "worker.js", contents }],
        bindings: vars,
        serviceBindings: { DELAY: "delay" },
        durableObjects: Object.fromEntries(
          Object.entries(objects).map(([binding, className]) => [binding, { className, useSQLite: true }]),
        ),
        unsafeDirectSockets: [{ host: "127.0.0.1" }],
      },
      { name: "delay", compatibilityDate, modules: true, script: delay },
    ],
  });
  const { origin } = await miniflare.unsafeGetDirectURL();
  return { url: origin, stop: () => miniflare.dispose() };
}

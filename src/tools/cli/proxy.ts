/**
 * Sends the CLI's requests and WebSockets through the proxy in `HTTPS_PROXY` or `HTTP_PROXY`. Node ignores
 * these variables by default, and Node 20 has no way to use them.
 */
import type { Dispatcher } from "undici";
import { isLoopback } from "../../protocol/http/origins.ts";
import { describeError } from "./failure.ts";

/** How long a proxy may take to open a tunnel. It must be less than the client waits for an answer. */
const TUNNEL_MS = 10_000;

/** Applies the proxy settings to this process. This machine and the hosts in `NO_PROXY` need no proxy. */
export async function useProxy(): Promise<void> {
  const proxies = { httpProxy: proxyIn("HTTP_PROXY"), httpsProxy: proxyIn("HTTPS_PROXY") };
  if (proxies.httpProxy === "" && proxies.httpsProxy === "") return;
  // Loaded on demand, because it would slow down the start of every command.
  const { Agent, EnvHttpProxyAgent, Pool, setGlobalDispatcher } = await import("undici");
  const clientFactory = (proxy: URL, options: object): Dispatcher =>
    reportingFailures(new Pool(proxy, { ...options, headersTimeout: TUNNEL_MS }), proxy.origin);
  const createAgent = (): Dispatcher => {
    try {
      return new EnvHttpProxyAgent({ ...proxies, noProxy: variable("NO_PROXY"), clientFactory });
    } catch {
      throw notConnected("HTTP_PROXY and HTTPS_PROXY must be URLs such as http://proxy.example:3128");
    }
  };
  // Created at the first remote request, so that a local cluster works with any setting.
  let remote: Dispatcher | undefined;
  setGlobalDispatcher(
    new Agent().compose((direct) => (request, handler) => {
      if (isLoopback(String(request.origin))) return direct(request, handler);
      remote ??= createAgent();
      return remote.dispatch(request, handler);
    }),
  );
}

/** As in curl, the lower-case name comes first. */
const variable = (name: string): string => process.env[name.toLowerCase()] || process.env[name] || "";

/** The URL in a variable, or an empty string. As in curl, it may lack its scheme. */
function proxyIn(name: string): string {
  const value = variable(name);
  return value === "" || value.includes("://") ? value : `http://${value}`;
}

/**
 * Makes a failed tunnel name its proxy. Suppose that the proxy answers 407. Undici reports that as an aborted
 * request, so the client would retry for a minute, and then say that a write may have happened.
 */
function reportingFailures(pool: Dispatcher, proxy: string): Dispatcher {
  const open = pool.connect.bind(pool);
  const connect = async (options: Dispatcher.ConnectOptions): Promise<Dispatcher.ConnectData> => {
    const tunnel = await open(options).catch((error: unknown) => {
      throw notConnected(`the proxy ${proxy} failed: ${describeError(error) || Object(error).code}`);
    });
    if (tunnel.statusCode === 200) return tunnel;
    tunnel.socket.on("error", () => undefined).destroy();
    throw notConnected(`the proxy ${proxy} answered ${tunnel.statusCode}`);
  };
  return Object.assign(pool, { connect });
}

/** An error like that of a failed `connect`, by which the client knows that nothing was sent. */
const notConnected = (message: string): Error => Object.assign(new Error(message), { syscall: "connect" });

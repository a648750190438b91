/** How long the suite waits for a long poll. It must be longer than the server's own timeout. */
const LONG_POLL_TIMEOUT_MS = 25_000;

/**
 * Returns the public suite's options for the server at `CONFORMANCE_URL`. Call it in the process that runs
 * the suite. The suite sends no tokens. So from now on `fetch` adds `CONFORMANCE_TOKEN` to the requests to
 * that server.
 */
export function prepareSuite() {
  const { CONFORMANCE_URL: baseUrl = "", CONFORMANCE_TOKEN: token } = process.env;
  if (token !== undefined) addToken(new URL(baseUrl).origin, token);
  return { baseUrl, longPollTimeoutMs: LONG_POLL_TIMEOUT_MS };
}

function addToken(origin: string, token: string): void {
  const plain = fetch;
  globalThis.fetch = (input, init) => {
    const { url, headers: own } = input instanceof Request ? input : { url: input, headers: {} };
    const headers = new Headers(init?.headers ?? own);
    if (new URL(url).origin === origin && !headers.has("Authorization"))
      headers.set("Authorization", `Bearer ${token}`);
    return plain(input, { ...init, headers });
  };
}

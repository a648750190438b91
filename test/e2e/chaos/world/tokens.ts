import { SignJWT } from "jose/jwt/sign";
import { Agent, type Dispatcher, setGlobalDispatcher } from "undici";

/** The cluster's `TIMBERLINE_JWT_SECRET`. */
export const SECRET = "a secret of at least thirty-two bytes";

/** A long read, or a live reader, outlives its token. */
const lifetimeS = 3;

/** Gives each request of this process a signed token of its own, unless it has one. */
export function useTokens(): void {
  setGlobalDispatcher(new Agent().compose(withToken));
}

const withToken: Dispatcher.DispatcherComposeInterceptor = (dispatch) => (options, handler) => {
  const headers = new Headers(options.headers as HeadersInit);
  if (headers.has("Authorization")) return dispatch(options, handler);
  void sign(lifetimeS).then((token) => {
    headers.set("Authorization", `Bearer ${token}`);
    dispatch({ ...options, headers: Object.fromEntries(headers) }, handler);
  });
  return true;
};

/** A token that allows everything for this many seconds. */
export const sign = (seconds: number): Promise<string> =>
  new SignJWT({ actions: ["read", "append", "call", "admin"], prefix: "" })
    .setProtectedHeader({ alg: "HS256" })
    .setExpirationTime(`${seconds}s`)
    .sign(new TextEncoder().encode(SECRET));

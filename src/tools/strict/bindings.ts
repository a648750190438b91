/** Wraps the bindings of R2, KV, D1 and other Workers, so that each operation counts as a subrequest. */
import { overlay } from "./account.ts";

/** The methods that make a subrequest, by the name of their class. */
const calling: Readonly<Record<string, readonly string[]>> = {
  R2Bucket: ["head", "get", "put", "delete", "list"],
  KvNamespace: ["get", "getWithMetadata", "put", "delete", "list"],
  D1Database: ["batch", "exec"],
  D1DatabaseSession: ["batch"],
  D1PreparedStatement: ["first", "run", "all", "raw"],
};

/** The methods of D1 that return an object of one of those classes. */
const deriving = ["withSession", "prepare", "bind"];

/**
 * Returns any other kind of binding as it is.
 * @param connect makes a subrequest that needs a connection
 * @param charge counts a subrequest that needs none, or throws
 */
export function meterBinding(
  binding: object,
  connect: (send: () => Promise<unknown>) => Promise<unknown>,
  charge: () => void,
): object {
  const kind = binding.constructor?.name;
  if (kind === "Fetcher") return meteredService(binding, charge);
  const calls = calling[kind];
  if (calls === undefined) return binding;
  const methods = [...calls, ...deriving.filter((name) => name in binding)].map((name) => [
    name,
    (...parameters: unknown[]) => {
      const run = () =>
        (Reflect.get(binding, name) as (...all: unknown[]) => never).apply(binding, parameters);
      return calls.includes(name) ? connect(run) : meterBinding(run(), connect, charge);
    },
  ]);
  return overlay(binding, Object.fromEntries(methods));
}

/** Any property may be an RPC method. Its promise is not wrapped, because callers can pipeline on it. */
function meteredService(service: object, charge: () => void): object {
  return new Proxy(service, {
    get(_, key) {
      const member: unknown = Reflect.get(service, key);
      if (typeof member !== "function" || key in Object.prototype) return member;
      return new Proxy(member, {
        // A property of the other Worker is awaited instead of called.
        get: (_, name) => Reflect.get(overlay(member, {}), name),
        apply(_, __, parameters) {
          charge();
          return Reflect.apply(member, service, parameters);
        },
      });
    },
  });
}

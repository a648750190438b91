// Tells our own RPCs to a Durable Object from requests that the application has forwarded from outside.
//
// Tokens are checked in the Worker, so an object does whatever an RPC says. But the routers of the Agents SDK
// and of PartyServer forward requests to every binding, ours included. So our RPCs go to an origin that
// contains the object's id, and the object refuses all others.
//
// A fixed origin would not do. Suppose that an application forwards to `new URL(path, "https://do")`. With
// the path `//node/erase`, the outsider has chosen the origin. They can't choose an id that they don't know.

/** The origin of our own RPCs to an object. Never show it to a client. `.invalid` is from RFC 6761 §6.4. */
export const internalOriginOf = (id: DurableObjectId): string => `https://${id.toString()}.invalid`;

/** The path of a request to the object with this origin, or null if the request comes from outside. */
export function internalPathOf({ url }: Request, origin: string): string | null {
  if (!url.startsWith(origin) || url[origin.length] !== "/") return null;
  const query = url.indexOf("?");
  return url.slice(origin.length, query === -1 ? undefined : query);
}

/** The answer to a request from outside. */
export const refuseOutsider = (): Response =>
  new Response("This Durable Object is internal to Timberline. It accepts no forwarded requests.\n", {
    status: 403,
  });

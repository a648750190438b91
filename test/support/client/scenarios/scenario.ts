import { Timberline } from "../../../../src/client/timberline.ts";

/** A local cluster whose nodes may be crashed by request. */
export interface Setting {
  readonly url: string;
  /** An admin token, if the cluster asks for one. */
  readonly token?: string;
}

/**
 * Something that the client does, in any runtime: so it uses nothing but the client and the web's own
 * functions, and throws if it finds a fault. Its logs have names that no other scenario uses.
 */
export type Scenario = (setting: Setting) => Promise<void>;

/** Throws, with both values, unless they have the same JSON. */
export function expectEqual(actual: unknown, expected: unknown, what: string): void {
  const [seen, wanted] = [JSON.stringify(actual), JSON.stringify(expected)];
  if (seen !== wanted) throw new Error(`${what}: ${seen?.slice(0, 500)} instead of ${wanted?.slice(0, 500)}`);
}

export function clientOf({ url, token }: Setting): Timberline {
  return new Timberline({ url, ...(token === undefined ? {} : { token }) });
}

/**
 * Crashes the leader: it loses its memory, and its requests are cut off. Does nothing while there is none.
 */
export async function crashLeader(setting: Setting): Promise<void> {
  const { url, token } = setting;
  const headers: Record<string, string> = token === undefined ? {} : { Authorization: `Bearer ${token}` };
  const { leader } = await clientOf(setting).cluster().status();
  const crash = await fetch(`${url}/v1/local/nodes/${leader ?? 0}/abort`, { method: "POST", headers });
  await crash.text();
}

import { sign } from "hono/jwt";
import { afterEach, expect, it, vi } from "vitest";
import { RateLimiter } from "../../src/protocol/transport/rate-limiter.ts";
import { withDispatchers } from "./dispatchers.ts";

const vars = { ADMIN_TOKEN: "admin", JWT_SECRET: "a secret of a good length, for tests" };
const tenantToken = await sign({ actions: ["admin", "append"], prefix: "a/" }, vars.JWT_SECRET, "HS256");
const SUBSCRIPTION = "__ds/subscriptions/a%2Fsub";

afterEach(() => {
  vi.restoreAllMocks();
});

/** A subscription with work, which `creator` has made and the tenant `a/` has claimed. */
async function claimed(creator: string) {
  const { harness } = withDispatchers(vars);
  const send = (method: string, path: string, body: unknown, token: string) =>
    harness.sendJson(method, `/v1/stream/${path}`, body, { Authorization: `Bearer ${token}` });
  await send(
    "PUT",
    SUBSCRIPTION,
    { type: "pull-wake", pattern: "a/events/*", wake_stream: "a/wake" },
    creator,
  );
  await send("PUT", "a/events/1", [1], "admin");
  const { json } = await send("POST", `${SUBSCRIPTION}/claim`, { worker: "w" }, tenantToken);
  const charge = vi.spyOn(RateLimiter.prototype, "charge");
  /** The status of a request, and the accounts that it is charged to beside the owner's. The Worker and the dispatcher each have their own. */
  const paid = async (action: string, body: unknown, token: string) => {
    charge.mockClear();
    const { status } = await send("POST", `${SUBSCRIPTION}/${action}`, body, token);
    const { calls, contexts } = charge.mock;
    const accounts = [...new Set(contexts)].flatMap((limiter) => [
      ...new Set(calls.filter((_, at) => contexts[at] === limiter).map(([tenant]) => tenant)),
    ]);
    return [status, ...accounts.filter((tenant) => tenant !== "")];
  };
  const end = (action: string) =>
    paid(action, { wake_id: json.wake_id, generation: json.generation }, json.token);
  return { harness, paid, end };
}

it("a tenant pays for its requests to a subscription that the admin has made, also with the token of a wake", async () => {
  const { paid, end } = await claimed("admin");
  expect(await paid("claim", { worker: "w" }, tenantToken)).toEqual([409, "a/", "a/"]);
  expect(await paid("streams", { streams: ["a/more"] }, tenantToken)).toEqual([204, "a/", "a/"]);
  expect(await end("ack")).toEqual([200, "a/", "a/"]);
  expect(await end("release")).toEqual([204, "a/", "a/"]);
});

it("a tenant does not pay for the admin's requests to its subscription", async () => {
  const { paid } = await claimed(tenantToken);
  expect(await paid("streams", { streams: ["a/more"] }, "admin")).toEqual([204]);
});

it("an old token of a wake still works, and takes nothing from its tenant's quota", async () => {
  const { harness, end } = await claimed(tenantToken);
  harness.now = Date.now() + 3_600_000;
  const accounts = ["a/\0old wakes", "a/\0old wakes"];
  expect(await end("release")).toEqual([204, ...accounts]);
  expect(await end("ack")).toEqual([409, ...accounts]);
});

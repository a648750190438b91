import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import type { Refusal } from "../../src/protocol/subscriptions/refusal.ts";
import type { Subscription } from "../../src/protocol/subscriptions/state.ts";
import { assertToken, mintToken } from "../../src/protocol/subscriptions/tokens.ts";
import { scanned } from "../../src/protocol/subscriptions/wake-transitions.ts";
import { refOf, scanOf, subscriptionOf, webhook } from "./fixture.ts";

const woken = scanned(subscriptionOf(webhook), scanOf({ "events/a": 5 }), "w1", 1);
const next: Subscription = { ...woken, generation: 2, wake: woken.wake && { ...woken.wake, id: "w2" } };

const codeOf = async (token: string, subscription = woken, asked = refOf(subscription), secret = "secret") =>
  assertToken(token, secret, subscription, asked).then(
    () => null,
    ({ code }: Refusal) => code,
  );

test("a token is valid for the wake that it came with", async () => {
  expect(await codeOf(await mintToken(woken, "secret"))).toBeNull();
});

test("a token of an earlier wake is too late, and so is a request that names another wake", async () => {
  const token = await mintToken(woken, "secret");
  expect(await codeOf(token, next)).toBe("FENCED");
  expect(await codeOf(token, next, refOf(woken))).toBe("FENCED");
  expect(await codeOf(token, woken, refOf(next))).toBe("FENCED");
  expect(await codeOf(token, woken, { generation: 1, wakeId: "w2" })).toBe("FENCED");
  expect(await codeOf(token, { ...woken, wake: null }, refOf(woken))).toBe("FENCED");
});

test("a token of another subscription, or of another incarnation of this one, is not valid", async () => {
  const token = await mintToken(woken, "secret");
  expect(await codeOf(token, { ...woken, id: "other" })).toBe("TOKEN_INVALID");
  expect(await codeOf(token, { ...woken, incarnation: "incarnation-2" })).toBe("TOKEN_INVALID");
});

test("a token that was signed with another secret is not valid", async () => {
  const token = await mintToken(woken, "secret");
  expect(await codeOf(token, woken, refOf(woken), "another secret")).toBe("TOKEN_INVALID");
  const [head, body] = token.split(".");
  const unsigned = Buffer.from('{"alg":"none","typ":"JWT"}').toString("base64url");
  for (const forged of ["", "x", `${head}.${body}.`, `${unsigned}.${body}.`, `${head}.${body}.AAAA`])
    expect(await codeOf(forged)).toBe("TOKEN_INVALID");
  expect(await codeOf(await sign({ sub: "sub" }, "secret", "HS256"))).toBe("TOKEN_INVALID");
});

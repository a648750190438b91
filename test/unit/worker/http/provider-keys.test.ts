import { errors } from "jose";
import { afterEach, beforeEach, describe, expect, test, vi } from "vitest";
import { ProblemError } from "../../../../src/protocol/http/problem.ts";
import { keyTimes, type ProviderDeps, ProviderKeys } from "../../../../src/worker/auth/provider-keys.ts";
import { Signer } from "../../../support/worker/http/signer.ts";

const [one, two] = [await Signer.make("ES256", "one"), await Signer.make("ES256", "two")];

/** An identity provider and a clock, both controlled by the test. */
class FakeProvider implements ProviderDeps {
  time = 1_000_000;
  published: readonly Signer[] = [one];
  isDown = false;
  fetched = 0;
  /** If set, responses wait for this promise. */
  hold: Promise<void> | null = null;
  /** What happens while a request waits for another one. */
  meanwhile: () => void = () => {};

  now(): number {
    return this.time;
  }

  async fetch(): Promise<Response> {
    this.fetched += 1;
    await this.hold;
    if (this.isDown) throw new Error("the provider is down");
    return Response.json({ keys: this.published.map(({ jwk }) => jwk) });
  }

  async sleep(ms: number): Promise<void> {
    this.time += ms;
    this.meanwhile();
    await new Promise((resolve) => setImmediate(resolve));
  }
}

let provider: FakeProvider;
let keys: ProviderKeys;
beforeEach(() => {
  vi.spyOn(console, "warn").mockReturnValue();
  provider = new FakeProvider();
  keys = new ProviderKeys("https://id.example/keys", provider);
});
afterEach(() => {
  vi.restoreAllMocks();
});

/** Whether a token that is signed by a key with this `kid` can be verified. */
async function finds(kid: string): Promise<boolean | "unavailable"> {
  try {
    await keys.keyOf({ alg: "ES256", kid }, { payload: "", signature: "" });
    return true;
  } catch (error) {
    if (error instanceof errors.JWKSNoMatchingKey) return false;
    if (error instanceof ProblemError && error.kind === "unavailable") return "unavailable";
    throw error;
  }
}

describe("a provider's keys", () => {
  test("are fetched once, and imported once", async () => {
    const of = () => keys.keyOf({ alg: "ES256", kid: "one" }, { payload: "", signature: "" });
    expect(await of()).toBe(await of());
    expect(provider.fetched).toBe(1);
  });

  test("are fetched anew for one that is not known, at a bounded rate", async () => {
    await finds("one");
    provider.time += keyTimes.againMs;
    for (let round = 0; round < 100; round += 1) expect(await finds(`unknown ${round}`)).toBe(false);
    expect(provider.fetched).toBe(2);
    provider.time += keyTimes.againMs;
    expect(await finds("unknown")).toBe(false);
    expect(provider.fetched).toBe(3);
  });

  test("are rotated: the new one is taken as it is used, the old one until it is gone", async () => {
    await finds("one");
    provider.published = [one, two];
    provider.time += keyTimes.againMs;
    expect([await finds("two"), await finds("one")]).toEqual([true, true]);
    provider.published = [two];
    provider.time += keyTimes.freshMs;
    expect([await finds("one"), await finds("two")]).toEqual([false, true]);
  });

  test("are all withdrawn by an empty set, until the provider publishes one again", async () => {
    await finds("one");
    provider.published = [];
    provider.time += keyTimes.freshMs;
    expect(await finds("one")).toBe(false);
    provider.published = [two];
    provider.time += keyTimes.againMs;
    expect([await finds("one"), await finds("two")]).toEqual([false, true]);
  });

  test("keep working while the provider is down, which is asked at a bounded rate", async () => {
    await finds("one");
    provider.isDown = true;
    for (let round = 0; round < 10; round += 1) {
      provider.time += keyTimes.freshMs;
      for (const kid of ["one", "two", "one"]) expect(await finds(kid)).toBe(kid === "one");
    }
    expect(provider.fetched).toBe(11);
  });

  test("are tried again soon while none is known", async () => {
    provider.isDown = true;
    for (let round = 0; round < 10; round += 1) expect(await finds("one")).toBe("unavailable");
    expect(provider.fetched).toBe(1);
    provider.isDown = false;
    provider.time += keyTimes.firstAgainMs;
    expect(await finds("one")).toBe(true);
  });
});

describe("requests at the same time", () => {
  test("share a fetch", async () => {
    let release = (): void => {};
    provider.hold = new Promise((resolve) => {
      release = resolve;
    });
    provider.meanwhile = () => release();
    const found = await Promise.all(Array.from({ length: 20 }, () => finds("one")));
    expect(found).toEqual(Array(20).fill(true));
    expect(provider.fetched).toBe(1);
  });

  test("do not wait for a fetch that was abandoned, and make another one", async () => {
    // As if its request had been cancelled.
    provider.hold = new Promise(() => {});
    void finds("one");
    await new Promise((resolve) => setImmediate(resolve));
    const since = provider.time;
    expect(await finds("one")).toBe("unavailable");
    expect(provider.time - since).toBe(keyTimes.fetchMs);
    provider.hold = null;
    expect(await finds("one")).toBe(true);
    expect(provider.fetched).toBe(2);
  });

  test("go on with the keys that are known while another one asks for newer ones", async () => {
    await finds("one");
    provider.time += keyTimes.freshMs;
    provider.hold = new Promise(() => {});
    void finds("one");
    const since = provider.time;
    expect(await finds("one")).toBe(true);
    expect([provider.time - since, provider.fetched]).toEqual([0, 2]);
  });
});

import fc from "fast-check";
import { beforeEach, describe, expect, it } from "vitest";
import { KEY_LIFETIME_MS, KEY_OVERLAP_MS, Keyring } from "../../src/dispatcher/keyring.ts";

const minute = 60_000;

let storage: Map<string, string>;
let now: number;
let keyring: Keyring;

function begin(): void {
  storage = new Map();
  now = 1_000_000;
  keyring = another();
}

beforeEach(begin);

/** The keyring of another instance of the object, with an empty memory. */
const another = () =>
  new Keyring({
    now: () => now,
    save: (name, text) => void storage.set(name, text),
    saved: (name) => storage.get(name) ?? null,
  });

const kid = async (ring = keyring) => (await ring.signing()).kid;
const published = async () => (await another().ofCallers()).published.map((key) => key.kid);

describe("the keys of webhooks", () => {
  it("do not exist before one is needed, and reading makes none", async () => {
    expect(await keyring.ofCallers()).toEqual({ published: [], secret: null });
    await keyring.revoke();
    expect(storage.size).toBe(0);
  });

  it("are the same for all that need one at once, and for all later", async () => {
    const kids = await Promise.all([keyring, keyring, another()].map(kid));
    expect(new Set(kids).size).toBe(1);
    expect(await kid(another())).toBe(kids[0]);
    expect(another().secret()).toBe(keyring.secret());
    expect(await published()).toEqual([kids[0]]);
  });

  it("are rotated: the next is published, later it signs, and the last one stays published for some time", async () => {
    const first = await kid();
    now += KEY_LIFETIME_MS - 1;
    expect(await kid()).toBe(first);
    expect(await published()).toEqual([first]);
    now += 1;
    expect(new Set(await Promise.all([keyring, keyring, another()].map(kid)))).toEqual(new Set([first]));
    const [, second, ...more] = await published();
    expect(more).toEqual([]);
    now += KEY_OVERLAP_MS - 1;
    expect(await kid()).toBe(first);
    now += 1;
    expect(await kid()).toBe(second);
    now += KEY_OVERLAP_MS - 1;
    expect(await published()).toEqual([second, first]);
    now += 1;
    expect(await published()).toEqual([second]);
  });

  it("are revoked at once, also the next ones, and again by a second revocation", async () => {
    const first = await kid();
    now += KEY_LIFETIME_MS;
    await kid();
    const before = await published();
    expect(before).toHaveLength(2);
    await keyring.revoke();
    const second = await kid();
    expect(before).not.toContain(second);
    expect(await published()).toEqual([second]);
    await keyring.revoke();
    expect([first, second]).not.toContain(await kid());
  });
});

/** How long a verifier keeps a key set, and the greatest age of a signature that it accepts, ms. */
const keptMs = 6 * 3_600_000;

it("a verifier with a cached key set always knows the signing key, whatever is lost", async () => {
  const steps = fc.array(
    fc.record({
      ms: fc.oneof(
        fc.integer({ min: 1, max: 2 * minute }),
        fc.integer({ min: 1, max: 2 * KEY_OVERLAP_MS }),
        fc.integer({ min: 1, max: KEY_LIFETIME_MS }),
      ),
      isLost: fc.boolean(),
    }),
    { maxLength: 40 },
  );
  await fc.assert(
    fc.asyncProperty(steps, async (list) => {
      begin();
      await kid();
      /** The published keys, and the time, at every check. */
      const sets: { readonly at: number; readonly kids: readonly string[] }[] = [];
      for (const { ms, isLost } of list) {
        now += ms;
        sets.push({ at: now, kids: await published() });
        if (isLost) keyring = another();
        const signer = await kid();
        for (const { at, kids } of sets) if (at >= now - keptMs) expect(kids).toContain(signer);
        // When its signature has the greatest age that is accepted, the key is still published.
        now += keptMs;
        expect(await published()).toContain(signer);
        now -= keptMs;
      }
    }),
    { numRuns: 100 },
  );
});

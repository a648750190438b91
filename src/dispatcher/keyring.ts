import { encode as base64url } from "jose/base64url";
import { calculateJwkThumbprint } from "jose/jwk/thumbprint";
import type * as z from "../protocol/http/zod.ts";
import type { CallerKeys } from "../protocol/subscriptions/operation.ts";
import type { publicKeyOutput } from "../protocol/subscriptions/output.ts";
import type { DispatcherHost } from "./host.ts";

/**
 * The keys of a cluster's subscriptions, created when they are needed, and rotated on schedule. The object keeps them itself,
 * not in the cluster. So backups do not have them, and anonymous callers who ask for them wake no node. Lost keys are replaced.
 */
export class Keyring {
  readonly #host: Pick<DispatcherHost, "now" | "save" | "saved">;
  #signing: { readonly x: string; readonly key: SigningKey } | null = null;

  constructor(host: Pick<DispatcherHost, "now" | "save" | "saved">) {
    this.#host = host;
  }

  /** The key that signs webhooks now. */
  async signing(): Promise<SigningKey> {
    const { active } = await this.#current();
    const { x } = active;
    const signing = this.#signing?.x === x ? this.#signing : { x, key: await signingKeyOf(active) };
    this.#signing = signing;
    return signing.key;
  }

  /** The secret that signs the tokens of workers. Never published. */
  secret(): string {
    const there = this.#host.saved("secret");
    if (there !== null) return there;
    const secret = newSecret();
    this.#host.save("secret", secret);
    return secret;
  }

  /** The keys that exist now. It creates none, because anyone may ask. */
  async ofCallers(): Promise<CallerKeys> {
    const ring = this.#ring;
    const keys = ring === null ? [] : publicKeysOf(ring, this.#host.now());
    return { published: await Promise.all(keys.map(publishedKey)), secret: this.#host.saved("secret") };
  }

  /** A new key signs from now on, and no earlier key is published any more. Without a key there is nothing to do. */
  async revoke(): Promise<void> {
    const made = await newKey();
    if (this.#ring !== null) this.#keep(rotated(null, made, this.#host.now()));
  }

  /** The ring with all steps that are due by now. */
  async #current(): Promise<KeyRing> {
    for (;;) {
      const ring = this.#ring;
      if (ring !== null && !isStepDue(ring, this.#host.now())) return ring;
      const made = await newKey();
      // Another request may have made the step meanwhile.
      if (this.#ring?.since === ring?.since) this.#keep(rotated(ring, made, this.#host.now()));
    }
  }

  get #ring(): KeyRing | null {
    const text = this.#host.saved("keys");
    return text === null ? null : (JSON.parse(text) as KeyRing);
  }

  #keep(ring: KeyRing): void {
    this.#host.save("keys", JSON.stringify(ring));
  }
}

/** How long a key signs before the next one is published, ms. */
export const KEY_LIFETIME_MS = 90 * 86_400_000;

/**
 * How long a key is published before it signs, and after it has signed, ms. After this time, every verifier's key set has the new
 * key, and the retired key's last signatures are too old to be accepted (Durable Streams §6.5, §7.1).
 */
export const KEY_OVERLAP_MS = 86_400_000;

/** The keys of webhook signatures. */
interface KeyRing {
  /** When the last step was made, ms since the epoch. */
  readonly since: number;
  /** The key that signs. */
  readonly active: PrivateKey;
  /** The key that is published already, and signs next. */
  readonly next: PrivateKey | null;
  /** The key that signed before. */
  readonly retired: PublicKey | null;
}

/** Whether the next key must be published, or the published one must begin to sign. */
function isStepDue({ next, since }: KeyRing, now: number): boolean {
  return now >= since + (next === null ? KEY_LIFETIME_MS : KEY_OVERLAP_MS);
}

/** The ring after the next step. `ring` is null if there is no ring yet. `made` is a new key, for a step that needs one. */
function rotated(ring: KeyRing | null, made: PrivateKey, now: number): KeyRing {
  if (ring === null) return { since: now, active: made, next: null, retired: null };
  const { active, next } = ring;
  // When the next key is published, the last retired one is not needed any more.
  if (next === null) return { since: now, active, next: made, retired: null };
  return { since: now, active: next, next: null, retired: publicPart(active) };
}

/** The public keys: first the key that signs, then the others to publish. */
function publicKeysOf({ since, active, next, retired }: KeyRing, now: number): readonly PublicKey[] {
  const isRecent = now < since + KEY_OVERLAP_MS;
  return [active, next, isRecent ? retired : null].filter((key) => key !== null).map(publicPart);
}

const secretBytes = 32;
const algorithm = { name: "Ed25519" };
const utf8 = new TextEncoder();

/** A public key of Ed25519 (RFC 8037). */
interface PublicKey {
  readonly kty: "OKP";
  readonly crv: "Ed25519";
  readonly x: string;
}

interface PrivateKey extends PublicKey {
  readonly d: string;
}

export interface SigningKey {
  readonly kid: string;
  readonly privateKey: CryptoKey;
}

export async function newKey(): Promise<PrivateKey> {
  const pair = (await crypto.subtle.generateKey(algorithm, true, ["sign", "verify"])) as CryptoKeyPair;
  const { x = "", d = "" } = (await crypto.subtle.exportKey("jwk", pair.privateKey)) as JsonWebKey;
  return { kty: "OKP", crv: "Ed25519", x, d };
}

export function newSecret(): string {
  return base64url(crypto.getRandomValues(new Uint8Array(secretBytes)));
}

function publicPart({ kty, crv, x }: PublicKey): PublicKey {
  return { kty, crv, x };
}

/** Imports a key for signing. */
export async function signingKeyOf(key: PrivateKey): Promise<SigningKey> {
  const privateKey = await crypto.subtle.importKey("jwk", key, algorithm, false, ["sign"]);
  return { kid: await keyId(key), privateKey };
}

/** A key in its published form (§6.5). */
export async function publishedKey(key: PublicKey): Promise<z.infer<typeof publicKeyOutput>> {
  return { ...publicPart(key), kid: await keyId(key), use: "sig", alg: "EdDSA" };
}

/** The header `Webhook-Signature` of a body, sent at `now`, ms since the epoch (§7.1). */
export async function signature({ kid, privateKey }: SigningKey, body: string, now: number): Promise<string> {
  const timestamp = Math.floor(now / 1_000);
  const signed = utf8.encode(`${timestamp}.${body}`);
  const bytes = await crypto.subtle.sign(algorithm, privateKey, signed);
  return `t=${timestamp},kid=${kid},ed25519=${base64url(new Uint8Array(bytes))}`;
}

/** The thumbprint of a key (RFC 7638 §3), as an id. */
const keyId = async (key: PublicKey): Promise<string> => `ds_${await calculateJwkThumbprint(key)}`;

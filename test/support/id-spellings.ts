/** `encodeId` as the released commits have it, and ids on which they differ. Never change these functions. */
import fc from "fast-check";

const hex = (marker: string) => (run: string) =>
  Array.from(
    new TextEncoder().encode(run),
    (byte) => marker + byte.toString(16).toUpperCase().padStart(2, "0"),
  ).join("");

export const releasedEncodeId = {
  /** 253a6959. */
  default(id: string): string {
    const part = id.replace(/[^\w.@|+=-]+/g, hex(":"));
    return /^(?!(\.\.?|__ds)$)[\w.@|+=-][\w.@|+=~:-]*$/.test(part) ? part : `0:${part}`;
  },
  /** 1c0314c9, ea7afac2 and 2138e3a3. */
  colon(id: string): string {
    const part = id.replace(/[^\w.-]+/g, hex(":"));
    return /^[A-Za-z0-9]/.test(part) ? part : `0:${part}`;
  },
  /** a38fe576. */
  tilde(id: string): string {
    const part = id.replace(/[^\w.:-]+/g, hex("~"));
    return /^[A-Za-z0-9][\w.~:-]*$/.test(part) ? part : `0~${part}`;
  },
};

export const anySpelling = fc.constantFrom("default", "colon", "tilde");

/** One of each kind on which `colon` and `default` differ. */
export const differingIds = ["auth0|123", "a@b.c", "+49170", "YQ==", "-abc", "_abc", ".abc", "@é", "a@b:c/d"];

/** Some of these ids look like the spelling of another. */
export const anyId = fc.oneof(
  fc.constantFrom(...differingIds),
  fc.string({
    unit: fc.constantFrom(..."aE07/.:*_~-%|@+= é🌲", "__ds", "0:", "0~", ":40", ":3A", "~40"),
    minLength: 1,
    maxLength: 4,
  }),
);

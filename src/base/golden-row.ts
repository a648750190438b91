/** A value that a build carries together with its bytes, to test its own codecs (decision 56). */
export interface GoldenRow {
  /** Encodes the value. */
  write(): Uint8Array;
  /** Decodes bytes, and encodes the result. */
  rewrite(bytes: Uint8Array): Uint8Array;
}

export function goldenRow<T>(
  encode: (value: T) => Uint8Array,
  decode: (bytes: Uint8Array) => T,
  value: NoInfer<T>,
): GoldenRow {
  return { write: () => encode(value), rewrite: (bytes) => encode(decode(bytes)) };
}

/** The names of the rows that this build reads or writes wrongly. `bytes` has each in Base64. */
export function findMisreadRows(
  rows: Readonly<Record<string, GoldenRow>>,
  bytes: Readonly<Record<string, string>>,
): readonly string[] {
  return Object.entries(rows).flatMap(([name, row]) => (agrees(row, bytes[name] ?? "") ? [] : name));
}

function agrees({ write, rewrite }: GoldenRow, base64: string): boolean {
  const text = atob(base64);
  const isGolden = (bytes: Uint8Array): boolean => String.fromCharCode(...bytes) === text;
  try {
    return isGolden(write()) && isGolden(rewrite(Uint8Array.from(text, (one) => one.charCodeAt(0))));
  } catch {
    return false;
  }
}

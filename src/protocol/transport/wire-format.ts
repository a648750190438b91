// The number that begins each message between the Worker, the nodes and the runners. A message with another
// number is refused before it has any effect.

import { pack, unpack } from "../../base/packed.ts";

/** Read docs/development/formats.md before you change this. */
export const WIRE_FORMAT = 8;

export const packWire = (fields: readonly unknown[], packer = pack): Uint8Array =>
  packer(fields, WIRE_FORMAT);

/** The inverse of `packWire`. Throws `CodecError`. */
export const unpackWire = (body: Uint8Array): readonly unknown[] => unpack(body, WIRE_FORMAT, WIRE_FORMAT);

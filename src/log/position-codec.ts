import { toNatural } from "../base/packed.ts";
import { type Seq, toSeq } from "./types.ts";

/** Decodes the sequence number of a record. Throws `CodecError`. */
export const toPosition = (field: unknown): Seq => toSeq(toNatural(field));

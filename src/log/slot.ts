import crc32c from "crc-32/crc32c.js";
import type { Life } from "./view.ts";

/** The number of slots. Each log has a slot, so that Raft groups can divide a cluster's logs by ranges of slots (decision 23). */
export const SLOTS = 0x1_0000;

/**
 * The slot of a name, from 0. Only the part before the first `~` counts. Slots are stored, so this function must never
 * change.
 */
export function slotOf(name: string): number {
  const [stem = ""] = name.split("~", 1);
  return mixed(crc32c.str(stem)) >>> 16;
}

/** A log has the slot of its name. A fork has the slot of its first source, whose records it reads. */
export const slotOfLife = ({ name, state }: Pick<Life, "name" | "state">): number =>
  state.fork?.slot ?? slotOf(name);

/**
 * The last step of MurmurHash3, for the upper 16 bits. A CRC alone is linear: names that differ in one digit could all land
 * in the same half of the slots.
 */
function mixed(crc: number): number {
  const half = Math.imul(crc ^ (crc >>> 16), 0x85eb_ca6b);
  return Math.imul(half ^ (half >>> 13), 0xc2b2_ae35);
}

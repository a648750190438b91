// A position as an event's id, or as the parameter `from`: a sequence number, and maybe the epoch of the
// record before it, as in `3@1767225600000`.

import type { SeqStart } from "../transport/requests.ts";

const pattern = /^(0|[1-9][0-9]*)(?:@([0-9]{1,15}))?$/;

export const formatPosition = (seq: number, epoch: number | undefined): string =>
  epoch === undefined ? `${seq}` : `${seq}@${epoch}`;

/** The position that `formatPosition` formatted; null for any other text. */
export function parsePosition(text: string): SeqStart | null {
  const [, digits, epoch] = pattern.exec(text) ?? [];
  const seq = Number(digits);
  if (!Number.isSafeInteger(seq)) return null;
  return { at: "seq", seq, ...(epoch !== undefined && { epoch: Number(epoch) }) };
}

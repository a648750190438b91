/** Transactions in the model: consecutive entries that commit all or none (decision 42). */

import { FIRST_FORMAT } from "../../../src/raft/format.ts";
import { createEntry } from "../../../src/raft/messages.ts";
import type { Raft } from "../../../src/raft/raft.ts";
import { type Term, toIndex } from "../../../src/raft/types.ts";
import type { Disk, Image } from "../../support/raft/disk.ts";
import { bytesOf } from "../../support/raft/entries.ts";
import { atOnce } from "./time.ts";

/** A message has room for one entry. With three, it has to grow more than once. */
const commands = ["x+", "y+", "z"].map(bytesOf);

/** Proposes as `src/node/transactions.ts` does. The entries become durable together. */
export function proposeTransaction(raft: Raft, disk: Disk): void {
  raft.wake(atOnce);
  for (const command of commands) {
    disk.take(raft);
    raft.proposeAdmitted(command, FIRST_FORMAT);
  }
}

/** A disk whose log goes on with a transaction of `term`. */
export function withTransaction(image: Image, term: Term): Image {
  const first = image.log.length + 1;
  const entries = commands.map((command, at) => createEntry(toIndex(first + at), term, "command", command));
  return { ...image, log: [...image.log, ...entries] };
}

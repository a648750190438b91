import type { NodeAddress } from "../transport/calls.ts";

/** How long reads leave out a silent node, ms. Then one of them finds out whether it is back. */
const silentMs = 10_000;

/**
 * Nodes that did not answer when last asked. The others are asked before them: waiting for a lost node costs half of a
 * read's time, and the outcome of an append.
 */
export class SilentNodes {
  /** When a read may ask each again. */
  readonly #askAt = new Map<string, number>();

  /** While a silent node is asked again, others do not wait for it too. */
  asked(node: NodeAddress, now: number): void {
    if (this.has(node)) this.missed(node, now);
  }

  missed(node: NodeAddress, now: number): void {
    this.#askAt.set(nameOf(node), now + silentMs);
  }

  answered(node: NodeAddress): void {
    this.#askAt.delete(nameOf(node));
  }

  has(node: NodeAddress): boolean {
    return this.#askAt.has(nameOf(node));
  }

  /** The nodes for a read: the silent ones last, unless it is time to ask them again. */
  forRead(nodes: readonly NodeAddress[], now: number): readonly NodeAddress[] {
    return lastIf(nodes, (node) => now < (this.#askAt.get(nameOf(node)) ?? 0));
  }

  /** The nodes for a command while no leader is known: the silent ones last, however long they are silent. */
  forCommand(nodes: readonly NodeAddress[]): readonly NodeAddress[] {
    return lastIf(nodes, (node) => this.has(node));
  }
}

const nameOf = ({ cluster, id }: NodeAddress): string => `${cluster}/${id}`;

function lastIf(
  nodes: readonly NodeAddress[],
  isSilent: (node: NodeAddress) => boolean,
): readonly NodeAddress[] {
  return [...nodes.filter((node) => !isSilent(node)), ...nodes.filter(isSilent)];
}

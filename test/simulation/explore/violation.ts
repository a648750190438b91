/** A guarantee of Raft is broken. */
export class Violation extends Error {
  constructor(message: string) {
    super(message);
    this.name = "Violation";
  }
}

export function demand(condition: boolean, message: () => string): void {
  if (!condition) throw new Violation(message());
}

import type { ObjectStore } from "../../../src/node/host.ts";

/** An archive in memory. Its calls take effect when the test says so. */
export class MemoryBucket implements ObjectStore {
  readonly objects = new Map<string, Uint8Array>();
  /** While it is down, no call has an effect. */
  isDown = false;
  /** Whether each read gives a changed byte. */
  isDamaged = false;
  #calls: (() => void)[] = [];

  put(name: string, bytes: Uint8Array, done: () => void): void {
    this.#calls.push(() => {
      if (!this.isDown && !this.objects.has(name)) this.objects.set(name, bytes);
      done();
    });
  }

  get(name: string, offset: number, length: number, done: (bytes: Uint8Array | null) => void): void {
    this.#calls.push(() => {
      const bytes = (!this.isDown && this.objects.get(name)?.slice(offset, offset + length)) || null;
      if (bytes !== null && this.isDamaged) bytes[bytes.length - 1] = (bytes.at(-1) ?? 0) ^ 1;
      done(bytes);
    });
  }

  list(after: string, done: (names: readonly string[] | null) => void): void {
    const later = (): string[] => [...this.objects.keys()].filter((name) => name > after).sort();
    this.#calls.push(() => done(this.isDown ? null : later()));
  }

  remove(names: readonly string[], done: (isDone: boolean) => void): void {
    this.#calls.push(() => {
      if (!this.isDown) for (const name of names) this.objects.delete(name);
      done(!this.isDown);
    });
  }

  /** Carries out the pending calls. Returns false if there were none. */
  settle(): boolean {
    const calls = this.#calls;
    this.#calls = [];
    for (const call of calls) call();
    return calls.length > 0;
  }
}

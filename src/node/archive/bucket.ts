import type { StartTimer } from "../../isolate/timers.ts";
import type { NodeHistory } from "../history.ts";
import type { ObjectStore } from "../host.ts";

/** What a bucket needs from the node's Durable Object. */
interface BucketDeps {
  readonly bucket: R2Bucket;
  /** The prefix of the cluster's objects in the bucket. */
  prefix(): string;
  readonly after: StartTimer;
  readonly history: NodeHistory;
  /** Runs a callback into the node, and restarts the Durable Object if it throws. */
  guard(run: () => void): void;
  /** Adds the wait for `work` to the Durable Object's active time, which Cloudflare bills. */
  until<T>(work: Promise<T>): Promise<T>;
}

/** Uploading a segment may take longer than any other operation. */
const PUT_TIMEOUT_MS = 60_000;
const TIMEOUT_MS = 10_000;

/** The `ObjectStore` on R2. All names get the cluster's prefix, so several clusters can share a bucket. */
export class Bucket implements ObjectStore {
  /** The number of operations that have failed or timed out. */
  failures = 0;
  readonly #deps: BucketDeps;

  constructor(deps: BucketDeps) {
    this.#deps = deps;
  }

  /** Whether an operation has failed within the last minute. */
  get isFailing(): boolean {
    return Math.abs(Date.now() - this.#deps.history.archiveFailedAt) < 60_000;
  }

  /**
   * Never overwrites, so a late upload can't replace an object that has already been verified. `done` gets no
   * result: the object may come from an earlier attempt, so the caller has to read it back anyway.
   */
  put(name: string, bytes: Uint8Array, done: () => void): void {
    const { bucket, prefix } = this.#deps;
    const onlyIf = new Headers({ "If-None-Match": "*" });
    this.#settle(bucket.put(prefix() + name, bytes, { onlyIf }), PUT_TIMEOUT_MS, done);
  }

  get(name: string, offset: number, length: number, done: (bytes: Uint8Array | null) => void): void {
    const { bucket, prefix } = this.#deps;
    const read = async (): Promise<Uint8Array> => {
      const object = await bucket.get(prefix() + name, { range: { offset, length } });
      if (object === null) throw new Error(`the archive has no object ${prefix()}${name}`);
      return new Uint8Array(await object.arrayBuffer());
    };
    this.#settle(read(), TIMEOUT_MS, done);
  }

  list(after: string, done: (names: readonly string[] | null) => void): void {
    const { bucket, prefix } = this.#deps;
    const start = prefix();
    const read = async (): Promise<readonly string[]> => {
      const { objects } = await bucket.list({ prefix: start, startAfter: start + after });
      return objects.map(({ key }) => key.slice(start.length));
    };
    this.#settle(read(), TIMEOUT_MS, done);
  }

  remove(names: readonly string[], done: (isDone: boolean) => void): void {
    const { bucket, prefix } = this.#deps;
    const removal = bucket.delete(names.map((name) => prefix() + name)).then(() => true);
    this.#settle(removal, TIMEOUT_MS, (isDone) => done(isDone === true));
  }

  /** Operations `done` once, with null if the operation failed or took too long. */
  #settle<T>(operation: Promise<T | null>, ms: number, done: (result: T | null) => void): void {
    const { after, guard, until } = this.#deps;
    let isOver = false;
    const settle = (result: T | null): void => {
      if (isOver) return;
      isOver = true;
      cancelTimer();
      guard(() => done(result));
    };
    const fail = (reason: unknown): void => {
      if (isOver) return;
      this.failures += 1;
      this.#deps.history.archiveFailedAt = Date.now();
      console.error("a call to the archive failed:", reason);
      settle(null);
    };
    const cancelTimer = after(ms, () => fail(`no answer within ${ms} ms`));
    until(operation).then(settle, fail);
  }
}

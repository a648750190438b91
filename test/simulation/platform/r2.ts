import type { ObjectStore } from "../../../src/node/host.ts";
import { require } from "../checks/finding.ts";
import type { Bucket } from "../world/bucket.ts";
import { currentContext, type IoContext } from "./io-context.ts";

/** The binding of a bucket, with the methods that a node uses. */
export function r2Binding(bucket: Bucket): R2Bucket {
  const call = async <T>(begin: (store: ObjectStore, done: (result: T | null) => void) => void) => {
    const context = currentContext() as IoContext;
    const store = bucket.from(() => ({
      leave: (go) => context.leave(go),
      back: (run) => context.event(run),
    }));
    const result = await new Promise<T | null>((resolve) => begin(store, resolve));
    if (result === null || result === false) throw new Error("We encountered an internal error. (10001)");
    return result;
  };
  return {
    // The Worker recognizes a bucket by this method.
    createMultipartUpload: () => Promise.reject(new Error("Nodes upload no parts.")),
    put(key: string, bytes: Uint8Array, { onlyIf }: { onlyIf?: Headers }) {
      require(onlyIf?.get("If-None-Match") === "*", "archived objects never change", () => key);
      return call<void>((store, done) => store.put(key, bytes, done));
    },
    async get(key: string, { range }: { range: { offset: number; length: number } }) {
      const bytes = await call<Uint8Array>((store, done) => store.get(key, range.offset, range.length, done));
      return { arrayBuffer: async () => bytes.buffer };
    },
    async list({ prefix, startAfter }: { prefix: string; startAfter: string }) {
      const keys = await call<readonly string[]>((store, done) => store.list(startAfter, done));
      return { objects: keys.filter((key) => key.startsWith(prefix)).map((key) => ({ key })) };
    },
    delete: (keys: readonly string[]) => call<boolean>((store, done) => store.remove(keys, done)),
  } as unknown as R2Bucket;
}

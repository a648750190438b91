// Detects mistakes in the Wrangler configuration: a binding to the wrong class, or a class without SQLite.

export const NODE_CLASS = "TimberlineNode";
export const RUNNER_CLASS = "TimberlineRunner";

/** The class that each binding must lead to. */
export const classOf = {
  TIMBERLINE_NODES: NODE_CLASS,
  TIMBERLINE_RUNNERS: RUNNER_CLASS,
} as const;

export type BindingName = keyof typeof classOf;

/** Both objects answer a request for this path with the name of their class, and do nothing else. */
export const CLASS_PATH = "/class";

/** Tells the user how to fix a binding. */
export const howToBind = (binding: BindingName): string =>
  `In your Wrangler configuration, durable_objects.bindings needs ` +
  `{ "name": "${binding}", "class_name": "${classOf[binding]}" }.`;

/** A node without SQLite throws this instead of starting. So no call to it can have had an effect. */
export const NO_SQLITE =
  "TimberlineNode has no SQLite storage. In your Wrangler configuration, migrations needs " +
  '{ "tag": "timberline", "new_sqlite_classes": ["TimberlineNode", "TimberlineRunner"] }, ' +
  'not "new_classes". If you use exports instead, it needs "storage": "sqlite" for both.';

/** A call has reached a node that can't start. Unlike a `TransportError`, this is never retried. */
export class UnusableStorageError extends Error {}

export function assertSqlite({ storage }: { storage: { sql: { databaseSize: number } } }): void {
  try {
    void storage.sql.databaseSize;
  } catch (error) {
    const isMissing =
      error instanceof TypeError || /SQL is not enabled|not backed by SQLite/.test(`${error}`);
    throw isMissing ? new Error(NO_SQLITE) : error;
  }
}

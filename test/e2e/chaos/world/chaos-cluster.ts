import { fileURLToPath } from "node:url";
import { LocalCluster } from "../../../support/cluster/local-cluster.ts";
import { SECRET, useTokens } from "./tokens.ts";

const chaosWorker = fileURLToPath(new URL("../worker/worker.ts", import.meta.url));

/**
 * Short times, so that a seed sees elections, moves of leadership to the writers, and sleep. A storage that
 * one seed does not fill, unless it wants to.
 */
const vars = {
  TIMBERLINE_ELECTION_TIMEOUT_MS: "500",
  TIMBERLINE_HEARTBEAT_MS: "50",
  TIMBERLINE_SLEEP_AFTER_MS: "500",
  TIMBERLINE_WRITERS_WINDOW_MS: "400",
  TIMBERLINE_STORAGE_MAX_BYTES: "60000000",
};

/** Old records leave the nodes soon, in small objects. */
const archiveVars = { TIMBERLINE_ARCHIVE_AFTER_BYTES: "20000", TIMBERLINE_ARCHIVE_SEGMENT_BYTES: "50000" };

/** A shard of a cluster with `splits` splits by itself after this long under load. */
export const SPLIT_AFTER_MS = 2_400;

const splitVars = {
  TIMBERLINE_PLAN: "paid-auto-split",
  TIMBERLINE_SPLIT_AFTER_MS: String(SPLIT_AFTER_MS),
  TIMBERLINE_SPLIT_WRITES_PER_SECOND: "8",
};

/** Without this binding, a deployment would restart the objects but not change their version. */
export const versionBinding = { CF_VERSION_METADATA: { type: "version-metadata" } };

/** The cluster on which seeds run, one after the other. The running seed receives its log lines. */
export class ChaosCluster extends LocalCluster {
  /** Whether it has an archive. */
  readonly archives: boolean;
  /** Whether it refuses requests without a token. */
  readonly isClosed: boolean;
  /** How many shards it begins with. */
  readonly shards: number;
  /** Whether its shards split. Then it serves only one seed. */
  readonly splits: boolean;
  /** Whether the bank has customers. */
  readonly hasBank: boolean;
  readonly #vars: Record<string, string>;
  #onLog: (message: string) => void = () => undefined;

  /**
   * `entryPoint`: another Worker than the production one, with the same interface. `ownVars` win over all
   * others.
   */
  constructor({
    entryPoint = chaosWorker,
    archives = false,
    isClosed = false,
    shards = 1,
    splits = false,
    hasBank = false,
    ownVars = {},
  } = {}) {
    const closedVars = isClosed ? { TIMBERLINE_JWT_SECRET: SECRET } : {};
    const all = {
      ...vars,
      ...(archives && archiveVars),
      ...(splits && splitVars),
      ...closedVars,
      TIMBERLINE_SHARDS: String(shards),
      ...ownVars,
    };
    if (isClosed) useTokens();
    super({ entryPoint, vars: all, bindings: versionBinding, onLog: ({ message }) => this.#onLog(message) });
    this.#vars = all;
    this.archives = archives;
    this.isClosed = isClosed;
    this.shards = shards;
    this.splits = splits;
    this.hasBank = hasBank;
  }

  /** Whether it behaves as between distant regions, which can hang. */
  get isDistant(): boolean {
    return this.#vars.TIMBERLINE_DISTANT === "on";
  }

  /** Starts it, or starts it again with the same data, unless it runs in this way already. */
  async runAs(isDistant: boolean): Promise<void> {
    if (this.isRunning && isDistant === this.isDistant) return;
    await this.stop();
    if (isDistant) this.#vars.TIMBERLINE_DISTANT = "on";
    else delete this.#vars.TIMBERLINE_DISTANT;
    await this.start();
  }

  override async start(): Promise<void> {
    await super.start();
    // With real delays a seed would take minutes.
    if (this.isDistant) await this.distance.set("scale", 0);
  }

  set onLog(hear: (message: string) => void) {
    this.#onLog = hear;
  }
}

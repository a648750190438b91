/**
 * Reads a cluster of the commit a38fe576 with that commit's own code, which comes from Git. Only its backup
 * has everything, such as the producers of trimmed records and the secrets behind the ids of records.
 */

import { execFileSync } from "node:child_process";
import { mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { open } from "node:fs/promises";
import { createRequire } from "node:module";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeFrame } from "../../src/backup/frames.ts";
import type { TenantLimits } from "../../src/log/metadata.ts";
import { releaseNamed } from "../../test/support/releases/releases.ts";
import type { OldCommand, OldControl, OldLog } from "./old-formats.ts";

export interface Address {
  readonly url: string;
  readonly token: string | undefined;
}

/** The old cluster at one point in time. */
export interface OldBackup {
  /** The last Raft index of each shard. */
  readonly indexes: string;
  /** They include deleted logs. */
  readonly logs: readonly OldLog[];
  readonly limits: readonly (readonly [prefix: string, limits: TenantLimits])[];
  readonly controls: ReadonlyMap<string, OldControl>;
  /** The pattern of each handler. It is null for one that is no longer in the code. */
  readonly patterns: ReadonlyMap<string, string | null>;
  /** The steps of that version's restore. */
  steps(): AsyncIterable<OldCommand>;
}

interface OldShard {
  readonly head: { readonly salvagedFrom?: unknown };
  readonly end: { readonly index: number };
}

const root = join(import.meta.dirname, "../..");

export class OldCluster {
  readonly #address: Address;
  /** Only its owner can read it. It holds the old code and the backup. */
  readonly #directory = mkdtempSync(join(tmpdir(), "timberline-copy-"));
  /** A full backup, and then incremental ones. */
  #files: readonly string[] = [];
  #shards: readonly OldShard[] = [];

  /** Throws if Git lacks the commit. */
  constructor(address: Address) {
    this.#address = address;
    process.on("exit", () => rmSync(this.#directory, { recursive: true, force: true }));
    const { commit } = releaseNamed("a38fe576");
    const archive = join(this.#directory, "code.tar");
    try {
      execFileSync("git", ["archive", "-o", archive, commit, "package.json", "src"], {
        cwd: root,
        stdio: "pipe",
      });
    } catch (cause) {
      const advice = "Run the script in a full clone, or after `git fetch --unshallow`";
      throw new Error(`Can't get the commit ${commit} from Git. ${advice}`, { cause });
    }
    execFileSync("tar", ["-xf", "code.tar"], { cwd: this.#directory });
    symlinkSync(join(root, "node_modules"), join(this.#directory, "node_modules"), "junction");
  }

  /** Only the first call downloads everything. */
  async read(): Promise<OldBackup> {
    try {
      await this.#download();
      return await this.#decode();
    } catch (cause) {
      if ((cause as { fault?: string }).fault !== "newer")
        throw new Error("Can't read the old cluster", { cause });
      throw new Error(
        `${this.#address.url} runs a later version than a38fe576. Check --from. To copy a later version, ` +
          "use `timberline backup` and `timberline restore`.",
      );
    }
  }

  /** An ordinary backup would write to the cluster. A salvage has the same rows, and writes nothing. */
  async #download(): Promise<void> {
    const { Connection } = this.#load("client/connection.ts");
    const { download } = this.#load("client/download-backup.ts");
    const { BackupPosition } = this.#load("core/backup/sections.ts");
    const path = join(this.#directory, `${this.#files.length}.backup`);
    await using file = await open(path, "wx");
    const destination = {
      position: new BackupPosition(this.#shards),
      append: (payload: Uint8Array) => file.appendFile(encodeFrame(payload)),
    };
    this.#shards = await download(new Connection(this.#address), destination, { salvage: true });
    this.#files = [...this.#files, path];
    if (this.#shards.some(({ head }) => head.salvagedFrom !== "leader"))
      throw new Error("A shard has no leader, so its newest records may be missing.");
  }

  async #decode(): Promise<OldBackup> {
    const { Timberline } = this.#load("client/timberline.ts");
    const { allLogs, contentsOf } = this.#load("core/backup/contents.ts");
    const { stepsOf } = this.#load("core/backup/replay.ts");
    const { theEnd } = this.#load("core/backup/restore-point.ts");
    const { sectionsIn } = this.#load("tools/cli/backup/sections-in.ts");
    const files = this.#files;
    const contents = await contentsOf(sectionsIn(files), theEnd);
    if (contents.losses.length > 0) throw new Error("A split has lost its new shard.");
    const handlers: readonly { name: string; pattern: string | null }[] = await new Timberline(
      this.#address,
    ).handlers();
    const options = { from: "", until: theEnd, keepsAll: false, tails: new Map() };
    return {
      indexes: String(this.#shards.map(({ end }) => end.index)),
      logs: contents.logs,
      limits: contents.limits,
      controls: contents.controls,
      patterns: new Map(handlers.map(({ name, pattern }) => [name, pattern])),
      steps: () => stepsOf(() => sectionsIn(files), allLogs(contents), options),
    };
  }

  /** These modules have no types here, but they never change. */
  #load(path: string) {
    return createRequire(import.meta.url)(join(this.#directory, "src", path));
  }
}

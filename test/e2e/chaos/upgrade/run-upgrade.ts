/**
 * Moves the nodes and the Worker to another build one by one, while the usual clients work.
 *
 * The new build must open the old one's storage. If both claim the same formats, each step must serve, and
 * so must each step back. Otherwise requests may get 503 until all parts are upgraded. Either way, no node
 * may be damaged or replaced, and the checkers must pass in the end.
 */

import { createHash } from "node:crypto";
import { isDeepStrictEqual } from "node:util";
import type { MutatedCopy } from "../../../simulation/mutants/mutated-copy.ts";
import { useDatabases } from "../../../support/cluster/databases.ts";
import { statusOf } from "../../../support/cluster/requests.ts";
import { workByPlan } from "../play.ts";
import { outcomeInTime, outcomeOf, type Run, runOf } from "../run-seed.ts";
import { ChaosCluster } from "../world/chaos-cluster.ts";
import { drawPlan } from "../world/draw-plan.ts";
import { Scene } from "../world/scene.ts";
import { until } from "../world/until.ts";
import { buildAt, currentBuild, formatsOf, joinBuilds } from "./builds.ts";

const NODES = ["1", "2", "3"];
const PARTS = [...NODES, "worker"];
const STEP_TIMEOUT_MS = 30_000;

export interface Course {
  readonly passes: readonly ("out" | "back")[];
  /** Whether requests may get 503 while the builds are mixed. */
  readonly mayPause?: boolean;
  /** Runs after the checkers, which can only read today's format. */
  readonly atEnd?: (url: string) => Promise<void>;
  /** Gets the parts that run the new build. */
  readonly afterStep?: (url: string, upgraded: ReadonlySet<string>) => Promise<void>;
}

export const outAndBack: Course = { passes: ["out", "back"] };
export const oneWay: Course = { passes: ["out"], mayPause: true };

/** Upgrades from a commit to the working tree. */
export async function* runUpgrades(
  ref: string,
  seeds: Iterable<number>,
  batches: number,
): AsyncGenerator<Run> {
  const [old, next] = [buildAt(ref), currentBuild()];
  try {
    console.log(`formats: from ${JSON.stringify(formatsOf(old))} to ${JSON.stringify(formatsOf(next))}`);
    for (const seed of seeds) yield { ...(await runUpgrade(old, next, seed, batches)), upgradeFrom: ref };
  } finally {
    old.remove();
    next.remove();
  }
}

export async function runUpgrade(
  old: MutatedCopy,
  next: MutatedCopy,
  seed: number,
  batches: number,
  course = isDeepStrictEqual(formatsOf(old), formatsOf(next)) ? outAndBack : oneWay,
): Promise<Run> {
  const cluster = new UpgradedCluster({ entryPoint: joinBuilds(old, next) });
  const scene = new Scene({ ...drawPlan(seed, batches), faults: [] }, cluster);
  const work = () => workByPlan(scene, () => new Rollout(scene, cluster, course).run(batches));
  try {
    await cluster.start();
    const outcome = await outcomeInTime(scene, () => outcomeOf(scene, work));
    // The oracle still checks that a batch with this answer is not stored.
    const isPause = (finding: string) => course.mayPause && finding.endsWith("was answered: unavailable");
    const findings = outcome.findings.filter((finding) => !isPause(finding));
    if (findings.length === 0) await course.atEnd?.(cluster.url);
    return runOf(scene, batches, { ...outcome, findings });
  } finally {
    await cluster.stop();
    cluster.remove();
  }
}

class UpgradedCluster extends ChaosCluster {
  /** A client rightly gives up on `misconfigured`. So the clients' lines are down meanwhile. */
  isHidden = false;

  override get isRunning(): boolean {
    return super.isRunning && !this.isHidden;
  }
}

class Rollout {
  readonly #scene: Scene;
  readonly #cluster: UpgradedCluster;
  readonly #course: Course;
  readonly #upgraded = new Set<string>();
  /** The nodes that can't start, with a hash of their rows. */
  readonly #refusing = new Map<string, string>();
  #probes = 0;

  constructor(scene: Scene, cluster: UpgradedCluster, course: Course) {
    this.#scene = scene;
    this.#cluster = cluster;
    this.#course = course;
  }

  async run(batches: number): Promise<void> {
    const { passes, afterStep } = this.#course;
    const scene = this.#scene;
    const random = scene.randomOf("upgrade");
    const share = Math.ceil(batches / (passes.length * PARTS.length + 2));
    scene.heldAt = share;
    for (const pass of passes) {
      for (let left = PARTS; left.length > 0; ) {
        const part = random.pick(left);
        left = left.filter((other) => other !== part);
        // The writers get a share of their batches for each step, so that each mix of builds stores some.
        if (!this.#cluster.isHidden) await until(() => scene.settled >= scene.heldAt, 5_000);
        scene.heldAt += share;
        await (pass === "out" ? this.#upgrade(part) : this.#rollBack(part));
        await afterStep?.(this.#cluster.url, this.#upgraded);
      }
    }
    scene.heldAt = Number.POSITIVE_INFINITY;
    const { members } = await statusOf(this.#cluster.url);
    const states = members.map(({ id, state }) => `${id} ${state}`).join(", ");
    if (states !== NODES.map((id) => `${id} started`).join(", "))
      scene.faults.push(`in the end, the members are: ${states}`);
  }

  async #upgrade(part: string): Promise<void> {
    if (this.#refusing.size > 0) {
      this.#cluster.isHidden = true;
      this.#scene.cutLines();
    }
    this.#upgraded.add(part);
    await this.#restart(part);
    if (NODES.includes(part)) await this.#checkStart(part);
    const mayPause = this.#course.mayPause && this.#upgraded.size < PARTS.length;
    if (!this.#cluster.isHidden) await this.#expectAnswer(mayPause ? /^(2|503)/ : /^2/);
    else if (this.#refusing.size === NODES.length) await this.#expectAnswer(/^500 .*misconfigured/);
  }

  async #rollBack(part: string): Promise<void> {
    const rows = this.#refusing.get(part);
    if (rows !== undefined && rows !== this.#hashOf(part))
      this.#scene.faults.push(`node ${part} has written, although it refused to start`);
    this.#refusing.delete(part);
    this.#upgraded.delete(part);
    await this.#restart(part);
    if (this.#upgraded.size === 0) this.#cluster.isHidden = false;
    if (!this.#cluster.isHidden) await this.#expectAnswer(/^2/);
  }

  async #restart(part: string): Promise<void> {
    const scene = this.#scene;
    scene.say(() => `the new build runs on: ${[...this.#upgraded]}`);
    scene.struckMs.push(scene.now());
    await this.#send("PUT", "/chaos/upgraded", JSON.stringify([...this.#upgraded]));
    if (NODES.includes(part)) await this.#send("POST", `/chaos/abort?place=${part}`);
    else await this.#send("DELETE", "/chaos/runners");
  }

  async #checkStart(node: string): Promise<void> {
    const { faults, coverage } = this.#scene;
    // This route goes straight to the object, and shows the error with which it fails.
    const answer = await this.#send("GET", `/chaos/damage?place=${node}`);
    const refuses = answer.includes("Nothing was changed");
    coverage.count(refuses ? "a node refused to start" : "a node was upgraded");
    if (!refuses) return;
    this.#refusing.set(node, this.#hashOf(node));
    faults.push(`node ${node} refuses its storage: ${answer}`);
  }

  /** Repeats a write until its status and text match. */
  async #expectAnswer(wanted: RegExp): Promise<void> {
    let answer = "";
    const matches = async (): Promise<boolean> => {
      this.#probes += 1;
      answer = await this.#send("PUT", `/v1/logs/probe${this.#probes}`);
      return wanted.test(answer);
    };
    if (!(await until(matches, STEP_TIMEOUT_MS, 100)))
      this.#scene.faults.push(`with the new build on [${[...this.#upgraded]}], a write gets ${answer}`);
  }

  async #send(method: string, path: string, body: string | null = null): Promise<string> {
    const response = await fetch(new URL(path, this.#cluster.url), { method, body });
    return `${response.status} ${await response.text()}`;
  }

  #hashOf(node: string): string {
    const hash = createHash("sha256");
    useDatabases(this.#cluster.directory, "0", (database, id) => {
      if (String(id) !== node) return;
      const tables = "SELECT name FROM sqlite_master WHERE type = 'table' AND name NOT GLOB '_*'";
      for (const { name } of database.prepare(tables).all())
        for (const value of database.prepare(`SELECT * FROM ${name}`).all().flatMap(Object.values))
          hash.update(value instanceof Uint8Array ? value : String(value));
    });
    return hash.digest("hex");
  }
}

import { cpSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join } from "node:path";
import { fileURLToPath, URL } from "node:url";
import type { Edit, Mutant } from "./mutant.ts";

const root = fileURLToPath(new URL("../../../", import.meta.url));
/** The parts that the simulator and the explorer need. */
const simulated = [
  "package.json",
  "scripts/options.ts",
  "scripts/bench/reference/workload.ts",
  "dist/dashboard",
  "src",
  "test/simulation",
  "test/support",
];

/** A copy of parts of the project, into which faults are put. */
export class MutatedCopy {
  readonly directory = mkdtempSync(join(tmpdir(), "timberline-mutants-"));

  constructor(parts = simulated) {
    const filter = (path: string) => basename(path) !== "node_modules";
    for (const part of parts)
      cpSync(join(root, part), join(this.directory, part), { recursive: true, filter });
    symlinkSync(join(root, "node_modules"), join(this.directory, "node_modules"));
  }

  /** Whether the text of an edit is there exactly once. */
  applies({ file, original }: Edit): boolean {
    return this.#source(file).split(original).length === 2;
  }

  /** Throws if a fault does not apply. */
  checkApplies(mutant: Mutant): void {
    const { name, file } = mutant;
    if (!this.applies(mutant))
      throw new Error(`mutant "${name}" does not apply any more: its text is not in ${file} exactly once`);
  }

  /** The result of `run` while the fault is in the copy. */
  with<T>(mutant: Mutant, run: () => T): T {
    const takeOut = this.put(mutant);
    try {
      return run();
    } finally {
      takeOut();
    }
  }

  /** Puts a fault into the copy. Returns a function that takes it out again. */
  put(mutant: Mutant): () => void {
    const undo = [mutant, ...(mutant.also ?? [])].map((edit) => this.#edit(mutant.name, edit));
    return () => {
      for (const takeOut of undo.toReversed()) takeOut();
    };
  }

  #edit(name: string, { file, original, fault }: Edit): () => void {
    this.checkApplies({ name, file, original, fault });
    const source = this.#source(file);
    const path = join(this.directory, file);
    writeFileSync(
      path,
      source.replace(original, () => fault),
    );
    return () => writeFileSync(path, source);
  }

  remove(): void {
    rmSync(this.directory, { recursive: true });
  }

  #source(file: string): string {
    return readFileSync(join(this.directory, file), "utf8");
  }
}

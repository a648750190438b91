import { cpSync, existsSync, mkdirSync, readFileSync, symlinkSync } from "node:fs";
import { dirname, join } from "node:path";
import { inject } from "vitest";
import type {} from "./archive.ts";
import { Project } from "./project.ts";

const root = join(import.meta.dirname, "../../..");
const example = join(root, "examples/shop");

/** A copy of `examples/shop` outside of the repository. */
export class Shop extends Project {
  /** Copies the example's files, except for these folders. */
  copyWithout(...folders: readonly string[]): void {
    const skipped = [...folders, "node_modules"].map((folder) => join(example, folder));
    cpSync(example, this.directory, { recursive: true, filter: (path) => !skipped.includes(path) });
  }

  /** Copies one folder of the example. */
  add(folder: string): void {
    cpSync(join(example, folder), join(this.directory, folder), { recursive: true });
  }

  read(name: string): string {
    return readFileSync(join(this.directory, name), "utf8");
  }

  /** Unpacks the package, and runs its `init`. */
  async init(): Promise<void> {
    mkdirSync(this.installed("."), { recursive: true });
    await this.run("tar", "-xzf", inject("archive"), "-C", this.installed("."), "--strip-components=1");
    const { dependencies, devDependencies } = JSON.parse(this.read("package.json"));
    const packed = JSON.parse(this.read("node_modules/timberline/package.json"));
    for (const name of Object.keys({ ...dependencies, ...devDependencies, ...packed.dependencies }))
      this.#link(name);
    this.#link(".bin");
    await this.run(process.execPath, this.installed(packed.bin.timberline), "init", "--path", "/api/log");
  }

  /** Links to the repository's copy of a package. That takes no time, and has the lock file's version. */
  #link(name: string): void {
    const copies = [".", "test"].map((folder) => join(root, folder, "node_modules", name));
    const target = copies.find((path) => existsSync(path));
    if (target === undefined) throw new Error(`${name} is not installed: run npm run extras`);
    const link = join(this.directory, "node_modules", name);
    mkdirSync(dirname(link), { recursive: true });
    symlinkSync(target, link);
  }
}

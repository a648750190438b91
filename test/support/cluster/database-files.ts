/** Searches the files of Durable Objects while their runtime is using them. */
import { globSync, readFileSync } from "node:fs";

/**
 * The bytes of the databases below `directory` as Latin-1 text, or only those of the object `id`.
 *
 * The runtime can evict an object at any moment. SQLite then copies its WAL file into the main file, and
 * deletes it. So the WAL file is read first: if it is gone, the main file has its bytes.
 */
export function databaseText(directory: string, id = "*"): string {
  const files = globSync(`${directory}/**/${id}.sqlite`);
  return files.map((file) => textOf(`${file}-wal`) + textOf(file)).join("");
}

function textOf(file: string): string {
  try {
    return readFileSync(file, "latin1");
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ENOENT") return "";
    throw error;
  }
}

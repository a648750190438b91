/** Checks Timberline's bindings, and the class declarations of its two Durable Objects. */
import { classByBinding } from "../../../protocol/transport/classes.ts";
import { CF_CONFIG } from "./cf/source.ts";
import { environmentsOf } from "./config.ts";
import { missingValueIssue, type ProjectDraft, type SetupIssue } from "./draft.ts";
import type { Environment, WranglerSettings } from "./environment.ts";

export const classNames: readonly string[] = Object.values(classByBinding);

/** Previews inherit no bindings, so they need their own. */
export function* bindingIssues({ file, path, own }: Environment): Generator<SetupIssue> {
  yield* bindingIssuesIn(file, path, own);
  if (own.previews === undefined) return;
  for (const issue of bindingIssuesIn(file, [...path, "previews"], own.previews))
    yield { ...issue, text: `Previews: ${issue.text}` };
}

function* bindingIssuesIn(
  file: string,
  path: readonly string[],
  settings: WranglerSettings,
): Generator<SetupIssue> {
  for (const [name, className] of Object.entries(classByBinding)) {
    const binding = settings.durable_objects?.bindings?.find((one) => one.name === name);
    if (binding === undefined) {
      yield missingValueIssue(file, `The binding ${name} is missing.`, {
        path: [...path, "durable_objects", "bindings"],
        value: { name, class_name: className },
        isItem: true,
      });
    } else if (binding.class_name !== className) {
      yield { file, text: `${name} is bound to ${binding.class_name}. Set class_name to "${className}".` };
    } else if (binding.script_name !== undefined) {
      const how = file === CF_CONFIG ? "Write its `worker` exactly like `name`." : "Remove its script_name.";
      yield { file, text: `${name} must be bound to this Worker's own class. ${how}` };
    }
  }
  if (settings.version_metadata === undefined) {
    yield missingValueIssue(
      file,
      "Without version_metadata, old handlers get new records during a deployment.",
      {
        path: [...path, "version_metadata"],
        value: { binding: "CF_VERSION_METADATA" },
      },
    );
  }
}

/** Both classes must be declared with SQLite storage, in `migrations` or in `exports`. */
export function* classIssues(environment: Environment, draft: ProjectDraft): Generator<SetupIssue> {
  const { file, path, settings } = environment;
  if (usesExports(settings) && usesMigrations(settings)) {
    yield { file, text: "Durable Objects are declared in both `exports` and `migrations`. Use only one." };
    return;
  }
  const storage = storageOf(settings);
  const missing = classNames.filter((name) => !storage.has(name));
  for (const name of classNames.filter((one) => storage.has(one) && storage.get(one) !== "sqlite")) {
    const how = usesMigrations(settings)
      ? "Move it from new_classes to new_sqlite_classes."
      : 'Declare it with the type "durable-object" and the storage "sqlite".';
    yield { file, text: `${name} has no SQLite storage. ${how}` };
  }
  if (missing.length === 0) return;

  // Every version of Wrangler supports migrations, so they are the default. `cf` has none.
  const hasExports = file === CF_CONFIG || environmentsOf(draft, file).some(({ own }) => usesExports(own));
  if (hasExports && !usesMigrations(settings)) {
    const value = { type: "durable-object", storage: "sqlite" };
    for (const name of missing)
      yield missingValueIssue(file, `The class ${name} is not declared.`, {
        path: [...path, "exports", name],
        value,
      });
  } else {
    yield missingValueIssue(file, `No migration creates ${missing.join(" and ")}.`, {
      path: [...path, "migrations"],
      value: { tag: unusedTag(settings), new_sqlite_classes: missing },
      isItem: true,
    });
  }
}

const usesMigrations = ({ migrations = [] }: WranglerSettings): boolean => migrations.length > 0;

const usesExports = ({ exports = {} }: WranglerSettings): boolean =>
  Object.values(exports).some(({ type }) => type === "durable-object");

/** The kind of storage of each class that exists after all migrations. */
function storageOf({
  exports = {},
  migrations = [],
}: WranglerSettings): ReadonlyMap<string, string | undefined> {
  const storage = new Map(Object.entries(exports).map(([name, one]) => [name, one.storage]));
  for (const migration of migrations) {
    for (const name of migration.deleted_classes ?? []) storage.delete(name);
    for (const { from, to } of migration.renamed_classes ?? []) {
      storage.set(to, storage.get(from));
      storage.delete(from);
    }
    for (const name of migration.new_classes ?? []) storage.set(name, "legacy-kv");
    for (const name of migration.new_sqlite_classes ?? []) storage.set(name, "sqlite");
    // A transferred class's storage is declared in the other Worker's configuration, so assume SQLite.
    for (const { to } of migration.transferred_classes ?? []) storage.set(to, "sqlite");
  }
  return storage;
}

function unusedTag({ migrations = [] }: WranglerSettings): string {
  let version = 1;
  while (migrations.some(({ tag }) => tag === `timberline-v${version}`)) version++;
  return `timberline-v${version}`;
}

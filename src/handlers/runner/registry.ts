/**
 * The handlers that are declared in this isolate. A deployed Worker declares each of them once. In
 * development, Vite runs an edited module again while this one keeps its state, and it does not notify
 * packages. So the registry has to tell a reload from a duplicate declaration by itself.
 */
import { isolateLocal } from "../../isolate/isolate-local.ts";
import { declarations } from "../isolate/declarations.ts";
import type { HandlerDefinition } from "./definition.ts";

/** A frame of V8's stack trace API. */
interface CallSite {
  isAsync(): boolean;
  getFunctionName(): string | null;
  getScriptNameOrSourceURL(): string | null;
  /** Missing if a source map tool has wrapped the frame. */
  getScriptHash?(): string;
}

interface Registration {
  readonly definition: HandlerDefinition;
  /** The call stack of the declaration. */
  readonly stack: readonly CallSite[];
  /**
   * True until the next microtask. A bundle declares its handlers synchronously, and a reload comes later.
   */
  isNew: boolean;
}

const registrations = isolateLocal(() => new Map<string, Registration>());

export const registeredHandler = (name: string): HandlerDefinition | undefined =>
  registrations().get(name)?.definition;

let isTooLate = (): boolean => false;

/**
 * Refuses declarations once the Worker has started. Suppose that a route imports its handlers lazily. Locally
 * they would work, because the objects share the Worker's isolate. Deployed objects never run that route.
 * Vite and Vitest load all modules after the start, including this one, so there the start says nothing.
 */
export function closeRegistryWhen(hasStarted: () => boolean): void {
  if (!hasStarted()) isTooLate = hasStarted;
}

const DECLARE_EARLY =
  "Declare it at the top level of a module that the Worker's main file imports statically.";

/**
 * Adds a handler, or replaces the one from before a reload. Throws a `TypeError` for a duplicate name, or if
 * the Worker has already started.
 */
export function registerHandler(definition: HandlerDefinition): void {
  const { name } = definition;
  if (registrations().get(name)?.isNew) throw new TypeError(`The handler "${name}" is declared twice.`);
  if (isTooLate())
    throw new TypeError(`The handler "${name}" is declared after the Worker has started. ${DECLARE_EARLY}`);
  const sites = callSites();
  if (isDynamicImport(sites))
    console.error(
      `The handler "${name}" is imported lazily, which fails once it is deployed. ${DECLARE_EARLY}`,
    );
  // Leave out the asynchronous frames, which are the importers. Editing an importer does not run the
  // declaring module again, so its handlers must stay.
  const added = { definition, stack: sites.filter((site) => !site.isAsync()), isNew: true };
  // Forget the handlers from an older version of the declaring file. If the developer has renamed a handler,
  // it would otherwise keep running under its old name too, and each output would appear twice.
  for (const [other, { stack, isNew }] of registrations())
    if (!isNew && isEdited(stack, added.stack)) registrations().delete(other);
  registrations().set(name, added);
  declarations().length = 0;
  for (const registration of registrations().values()) declarations().push(registration.definition);
  queueMicrotask(() => {
    added.isNew = false;
  });
}

/** Whether a file is in both stacks with different contents. In a deployed Worker, that can't happen. */
function isEdited(before: readonly CallSite[], now: readonly CallSite[]): boolean {
  return before.some((old) => {
    const file = old.getScriptNameOrSourceURL();
    const same = file ? now.find((site) => site.getScriptNameOrSourceURL() === file) : undefined;
    return same !== undefined && same.getScriptHash?.() !== old.getScriptHash?.();
  });
}

/**
 * Whether Cloudflare's Vite plugin runs a module that the main file's static imports don't lead to. This
 * relies on names inside the plugin, so it is only good enough for a message.
 */
function isDynamicImport(sites: readonly CallSite[]): boolean {
  const isEntry = (site: CallSite) => site.getScriptNameOrSourceURL()?.includes("cloudflare/worker-entry");
  return sites.at(-1)?.getFunctionName() === "executeCallback" && !sites.some(isEntry);
}

function callSites(): readonly CallSite[] {
  const wanted = { stackTraceLimit: Infinity, prepareStackTrace: (_: Error, sites: unknown) => sites };
  const original = Object.keys(wanted).map((key) => [key, Reflect.get(Error, key)]);
  Object.assign(Error, wanted);
  const { stack } = new Error();
  Object.assign(Error, Object.fromEntries(original));
  return Array.isArray(stack) ? stack : [];
}

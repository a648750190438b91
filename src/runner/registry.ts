/**
 * The handlers that are declared in this isolate. A deployed Worker declares each of them once. In
 * development, Vite runs an edited module again while this one keeps its state, and it does not notify
 * packages. So the registry has to tell a reload from a duplicate declaration by itself.
 */
import { declarations } from "../isolate/declarations.ts";
import type { Definition } from "./definition.ts";

/** A frame of V8's stack trace API. */
interface CallSite {
  isAsync(): boolean;
  getScriptNameOrSourceURL(): string | null;
  /** Missing if a source map tool has wrapped the frame. */
  getScriptHash?(): string;
}

interface Registration {
  readonly definition: Definition;
  /** The call stack of the declaration. */
  readonly stack: readonly CallSite[];
  /**
   * True until the next microtask. A bundle declares its handlers synchronously, and a reload comes later.
   */
  isNew: boolean;
}

const registrations = new Map<string, Registration>();

export const registeredHandler = (name: string): Definition | undefined =>
  registrations.get(name)?.definition;

/** Adds a handler, or replaces the one from before a reload. Throws a `TypeError` for a duplicate name. */
export function register(definition: Definition): void {
  const { name } = definition;
  if (registrations.get(name)?.isNew) throw new TypeError(`The handler "${name}" is declared twice.`);
  const added = { definition, stack: callSites(), isNew: true };
  // Forget the handlers from an older version of the declaring file. If the developer has renamed a handler,
  // it would otherwise keep running under its old name too, and each output would appear twice.
  for (const [other, { stack, isNew }] of registrations)
    if (!isNew && isEdited(stack, added.stack)) registrations.delete(other);
  registrations.set(name, added);
  declarations.length = 0;
  for (const registration of registrations.values()) declarations.push(registration.definition);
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

function callSites(): readonly CallSite[] {
  const original: unknown = Reflect.get(Error, "prepareStackTrace");
  Reflect.set(Error, "prepareStackTrace", (_: Error, sites: readonly CallSite[]) => sites);
  const { stack } = new Error();
  Reflect.set(Error, "prepareStackTrace", original);
  // Leave out the asynchronous frames, which are the importers. Editing an importer does not run the
  // declaring module again, so its handlers must stay.
  return Array.isArray(stack) ? stack.filter((site: CallSite) => !site.isAsync()) : [];
}

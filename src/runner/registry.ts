/**
 * The handlers of this isolate. A deployed Worker declares them once. Vite runs an edited module again, but
 * not this one, and tells a package nothing about it. So the registry must notice a reload by itself.
 */
import { declarations } from "../protocol/handlers/declarations.ts";
import type { Definition } from "./definition.ts";

/** A frame of V8's stack trace API. */
interface CallSite {
  isAsync(): boolean;
  getScriptNameOrSourceURL(): string | null;
  /** Not there if a tool for source maps has wrapped the frame. */
  getScriptHash?(): string;
}

interface Registration {
  readonly definition: Definition;
  /** The code that has declared it. */
  readonly stack: readonly CallSite[];
  /** True until that code yields. A bundle declares all its handlers in one go, and a reload comes later. */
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
  // Otherwise a renamed handler would go on under its old name too, and each output would come twice.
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
  // The asynchronous frames are the importers. An edit of one of them does not run this module again.
  return Array.isArray(stack) ? stack.filter((site: CallSite) => !site.isAsync()) : [];
}

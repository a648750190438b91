/**
 * Finds a wrong set-up before the first call to a node. Later it would look like an outage, and be retried.
 */

import { declarations } from "../protocol/handlers/declarations.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { Env } from "../protocol/platform/env.ts";
import { checkVariables } from "../protocol/platform/variables.ts";
import { type BindingName, CLASS_URL, classOf, howToBind, NO_SQLITE } from "../protocol/transport/classes.ts";
import { inTime } from "../protocol/transport/time.ts";
import { inJurisdiction } from "./jurisdiction.ts";

/** How long an object may take to name its class, ms. After that it gets the benefit of the doubt. */
const PROBE_MS = 2_000;

/** Whether the runners were checked too, by the binding of the nodes. New variables bring new bindings. */
const checked = new WeakMap<object, boolean>();

/** The namespaces that have passed a probe. Tools for tracing wrap the bindings anew for each request. */
const probed = new Set<string>();

let trustsExports = true;

/** Vitest exports a stand-in for each class in the configuration, even if the Worker's code lacks it. */
export function distrustExports(): void {
  trustsExports = false;
}

/** See `World.checkSetup`. A failure is not remembered, because a reload may fix it. */
export function checkSetup(env: Env, execution: () => ExecutionContext | undefined): Promise<void> | null {
  const hasHandlers = declarations.length > 0;
  if (checked.get(env.TIMBERLINE_NODES) === hasHandlers) return null;
  return check(env, execution()?.exports ?? {}, hasHandlers);
}

async function check(env: Env, exports: object, hasHandlers: boolean): Promise<void> {
  checkVariables(env);
  await checkBinding(env, "TIMBERLINE_NODES", exports);
  if (hasHandlers) await checkBinding(env, "TIMBERLINE_RUNNERS", exports);
  checked.set(env.TIMBERLINE_NODES, hasHandlers);
}

async function checkBinding(env: Env, binding: BindingName, exports: object): Promise<void> {
  const objects = env[binding];
  const id = sampleId(objects);
  if (objects === undefined || id === null) {
    const detail = `The Worker has no Durable Object binding ${binding}. ${howToBind(binding)}`;
    throw new ProblemError("misconfigured", detail);
  }
  // In the usual set-up this needs no call. But the class may have another name, or be in another Worker.
  if (trustsExports && id === sampleId(Reflect.get(exports, classOf[binding]))) return;
  if (probed.has(binding + id)) return;
  const fault = await probe(inJurisdiction(env, objects), binding);
  if (fault !== null) throw new ProblemError("misconfigured", fault);
  probed.add(binding + id);
}

/** An id that only this namespace gives. Null: it is no namespace. */
function sampleId(objects: DurableObjectNamespace | undefined): string | null {
  if (typeof objects?.idFromName !== "function" || "fetch" in objects) return null;
  return objects.idFromName("").toString();
}

/** Asks an object for its class, and returns what is wrong. A new object is near, and stores nothing. */
async function probe(objects: DurableObjectNamespace, binding: BindingName): Promise<string | null> {
  const name = classOf[binding];
  const wrongClass = `${binding} is bound to another class than ${name}. ${howToBind(binding)}`;
  const ask = async (signal: AbortSignal): Promise<string> =>
    (await objects.get(objects.newUniqueId()).fetch(CLASS_URL, { signal })).text();
  try {
    return (await inTime(PROBE_MS, ask)) === name ? null : wrongClass;
  } catch (error) {
    const text = String(error);
    if (text.includes(NO_SQLITE)) return NO_SQLITE;
    if (/(export|define|implement)s? a `?fetch/.test(text)) return wrongClass;
    if (text.includes(name) && /does not (export|define)/.test(text))
      return `The Worker does not export ${name}. Add to its main file: export { ${name} } from "timberline";`;
    // Anything else may be an outage, which routing deals with.
    return null;
  }
}

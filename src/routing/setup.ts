// Checks the Worker's variables and bindings before the first RPC to a node. Without this check, a wrong
// binding would look like an outage, and each request would be retried until its deadline.

import { isolateLocal } from "../isolate/isolate-local.ts";
import { runWithTimeout } from "../isolate/time.ts";
import { areTimersFake } from "../isolate/timers.ts";
import { ProblemError } from "../protocol/http/problem.ts";
import type { Env } from "../protocol/platform/env.ts";
import { checkVariables } from "../protocol/platform/variables.ts";
import { internalOriginOf } from "../protocol/transport/boundary.ts";
import {
  type BindingName,
  CLASS_PATH,
  classByBinding,
  howToBind,
  NO_SQLITE,
} from "../protocol/transport/classes.ts";
import { inJurisdiction } from "./jurisdiction.ts";

/** How long an object may take to report its class. After that it gets the benefit of the doubt. */
const PROBE_MS = 2_000;

/**
 * The node bindings that have passed the check, and whether that check included the runners. When the
 * variables change, the Worker gets new binding objects, so it checks again.
 */
const checked = new WeakMap<object, boolean>();

/**
 * The namespaces that have passed a probe. Tracing tools wrap the bindings afresh for each request, which
 * defeats `checked`, so every request would otherwise send a probe.
 */
const probed = isolateLocal(() => new Set<string>());

let trustsExports = true;

/**
 * Makes `checkSetup` ignore the Worker's exports. Vitest exports a stand-in for each class in the
 * configuration, even if the Worker's code lacks it.
 */
export function distrustExports(): void {
  trustsExports = false;
}

/** The client's retries and an election need time to pass, so a request could hang. */
const FAKE_TIMERS =
  "Timberline can't run under vi.useFakeTimers(). Call vi.useRealTimers(), and move the clock with " +
  "vi.setSystemTime() instead.";

/** Implements `World.checkSetup`. A failure is not cached, because a reload may fix it. */
export function checkSetup(
  env: Env,
  execution: () => ExecutionContext | undefined,
  needsRunners: boolean,
): Promise<void> | null {
  if (areTimersFake()) return Promise.reject(new ProblemError("misconfigured", FAKE_TIMERS));
  if (checked.get(env.TIMBERLINE_NODES) === needsRunners) return null;
  return check(env, execution()?.exports ?? {}, needsRunners);
}

async function check(env: Env, exports: object, needsRunners: boolean): Promise<void> {
  checkVariables(env);
  await checkBinding(env, "TIMBERLINE_NODES", exports);
  if (needsRunners) await checkBinding(env, "TIMBERLINE_RUNNERS", exports);
  checked.set(env.TIMBERLINE_NODES, needsRunners);
}

async function checkBinding(env: Env, binding: BindingName, exports: object): Promise<void> {
  const objects = env[binding];
  const id = sampleId(objects);
  if (objects === undefined || id === null) {
    const detail = `The Worker has no Durable Object binding ${binding}. ${howToBind(binding)}`;
    throw new ProblemError("misconfigured", detail);
  }
  // Usually the binding is the Worker's own export, which we can see without an RPC.
  const ownId = trustsExports ? sampleId(Reflect.get(exports, classByBinding[binding])) : null;
  if (id === ownId) return;
  // With `cf`, every binding names a Worker. A Preview or a renamed copy may still name production, and would
  // then write to production's logs.
  if (ownId !== null) throw new ProblemError("misconfigured", notOwn(binding));
  // The class is exported under another name or by another Worker, or we can't see the exports.
  if (probed().has(binding + id)) return;
  const fault = await probe(inJurisdiction(env, objects), binding);
  if (fault !== null) throw new ProblemError("misconfigured", fault);
  probed().add(binding + id);
}

const notOwn = (binding: BindingName): string =>
  `This Worker has its own ${classByBinding[binding]} objects, but ${binding} leads to others, ` +
  "maybe those of production. Bind it to this Worker's class. `timberline doctor --files` checks that. " +
  "If this is a Preview, deploy a Worker with another name instead.";

/** Returns an object id that identifies the namespace, or null if the binding is not a namespace. */
function sampleId(objects: DurableObjectNamespace | undefined): string | null {
  // A service binding seems to have every method, because any name could be an RPC method. Unlike a
  // namespace, it also has `fetch`.
  if (typeof objects?.idFromName !== "function" || "fetch" in objects) return null;
  return objects.idFromName("").toString();
}

/**
 * Asks an object for its class, and returns an error message, or null if nothing is known to be wrong. It
 * uses a new object, which is created nearby and stores nothing.
 */
async function probe(objects: DurableObjectNamespace, binding: BindingName): Promise<string | null> {
  const name = classByBinding[binding];
  const wrongClass = `${binding} is bound to a class other than ${name}. ${howToBind(binding)}`;
  const ask = async (signal: AbortSignal): Promise<string> => {
    const id = objects.newUniqueId();
    return (await objects.get(id).fetch(internalOriginOf(id) + CLASS_PATH, { signal })).text();
  };
  try {
    return (await runWithTimeout(PROBE_MS, ask)) === name ? null : wrongClass;
  } catch (error) {
    const text = String(error);
    if (text.includes(NO_SQLITE)) return NO_SQLITE;
    if (/(export|define|implement)s? a `?fetch/.test(text)) return wrongClass;
    if (text.includes(name) && /does not (export|define)/.test(text))
      return (
        `The Worker does not export ${name}. ` + `Add to its main file: export { ${name} } from "timberline";`
      );
    // Anything else may be an outage, which routing deals with.
    return null;
  }
}

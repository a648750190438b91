// The routes that read, list and set a handler's states (decision 49). A leader knows nothing of their shape,
// so the Worker migrates what it reads.

import { sha256 } from "@noble/hashes/sha2.js";
import { bytesToHex, utf8ToBytes } from "@noble/hashes/utils.js";
import type { Context } from "hono";
import { assertAllowed, type Grant } from "../../protocol/auth/grant.ts";
import { mediaTypes } from "../../protocol/http/media-type.ts";
import { logName, naturalParameter } from "../../protocol/http/parameters.ts";
import { ProblemError, truncateProblemText } from "../../protocol/http/problem.ts";
import * as z from "../../protocol/http/zod.ts";
import { stateFields } from "../../protocol/sessions/state-fields.ts";
import { executeCommand, inEachShard, type RequestContext } from "../../routing/context.ts";
import { refusalProblem } from "../../routing/refusal.ts";
import { authenticate } from "../../worker/auth/auth.ts";
import { credentialInHeader, credentialOfReader } from "../../worker/auth/credential.ts";
import { jsonResponseDoc, queryWithTimeout, route } from "../../worker/http/api-route.ts";
import { prefersEvents } from "../../worker/http/content-negotiation.ts";
import { accessTokenQuery, cursorOutput, listQuery } from "../../worker/http/query-and-headers.ts";
import type { AppEnv } from "../../worker/http/request-context.ts";
import { declarations, type StateShape, type WorkerDeclaration } from "../isolate/declarations.ts";
import { STATE_BYTES_MAX, type StoredState } from "../rules/app-state.ts";
import { mayInspectHandlers, visibleFields, visibleState } from "../wire/exposure.ts";
import type { SetStateRequest, StateOfLog } from "../wire/requests.ts";
import { findDeclaration, handlerLogParams } from "./calls.ts";
import {
  askLeader,
  describeHandler,
  handlerParams,
  nullIfHandlerUnknown,
  sendReadOnlyOperation,
  treatAsReadOnly,
} from "./operations.ts";
import { limitParameter, limitPerShard, mergedPage } from "./pages.ts";
import { shapeMismatch } from "./shape-mismatch.ts";
import { followState } from "./state-events.ts";

const stateOutput = z
  .object({
    ...stateFields,
    ttl_s: z.int().optional().describe("The log's time to live, if it has one."),
  })
  .meta({
    ...z.openApiName("StateAtPosition"),
    example: { state: { balance: 20 }, position: 8, epoch: 1767225600000, index: 52 },
  });

/** `GET /v1/handlers/{handler}/logs/{log}/state`. */
export const getHandlerState = route({
  summary: "Read or follow a handler's state in one log",
  description:
    "The state includes every call that was answered before this request. A name that was never used has " +
    "the initial state, at position 0. A deleted or expired log is refused, as it is for a call. " +
    "The read renews the log's time to live. " +
    "The action `state` gives the fields in the handler's `expose.state`. `read` on all logs gives all.",
  allows: stateReader,
  security: [{ bearer: ["state"] }, { bearer: ["read"] }],
  problems: ["not-found", "log-not-found", "log-gone", "log-incomplete", "handler-blocked"],
  params: handlerLogParams,
  query: queryWithTimeout({
    wait: naturalParameter(0, 30_000)
      .default(0)
      .meta({ description: "The heartbeat interval of an event stream, in ms: at least 1,000." }),
    ...accessTokenQuery,
  }),
  responses: {
    200: {
      description: "The committed state.",
      content: {
        [mediaTypes.json]: { schema: stateOutput },
        [mediaTypes.events]: {
          schema: {
            type: "string",
            description:
              "Follows the state, with a `connected` event and then a `state` event for the current one " +
              "and for newer ones. If the stream ends without the event `deleted`, reconnect.",
          },
        },
      },
    },
  },
  async handle({ c, params, query, grant, context }) {
    const { handler, log: name } = params;
    const declaration = declarationFor(params, grant);
    const shape = shapeOf(declaration);
    const fields = visibleFields(grant, name, declaration.expose.state) ?? [];
    const ctx = await context();
    const request = { kind: "state", handler, name } as const;
    const answer = await treatAsReadOnly(ctx, askLeader(ctx, request));
    if (answer.kind === "state-refused") throw refusalProblem(answer.refusal, name);
    const { position, start, epoch, index, ttlS, isRenewalDue } = answer;
    if (isRenewalDue) await executeCommand(ctx, { kind: "renew", name, touch: true });

    const { state, unmigrated } = migrated(answer.state, shape);
    if (unmigrated !== null) {
      const cause = mayInspectHandlers(grant) ? ` ${unmigrated.error}` : "";
      throw new ProblemError("handler-blocked", `The deployed code can't use the state of ${name}.${cause}`);
    }
    const body = {
      state: visibleState(state ?? {}, fields),
      position,
      ...(start > 0 && { start }),
      epoch,
      index,
      ...(ttlS !== null && { ttl_s: ttlS }),
    };
    if (!prefersEvents(c)) return c.json(body);
    return followState({ c, ctx, grant, handler, log: name, query }, body);
  },
});

async function stateReader(c: Context<AppEnv>): Promise<Grant> {
  const grant = await authenticate(c, prefersEvents(c) ? credentialOfReader(c, true) : credentialInHeader(c));
  if (!mayInspectHandlers(grant)) assertAllowed(grant, "state", c.req.param("log") ?? "");
  return grant;
}

/** Throws `forbidden` and `not-found`. */
function declarationFor(params: z.output<typeof handlerLogParams>, grant: Grant): WorkerDeclaration {
  const found = findDeclaration(params, mayInspectHandlers(grant) ? null : "state");
  if (found instanceof ProblemError) throw found;
  return found;
}

const revision = z.string().max(100).describe("Names this state, as the deployed code sees it.");

const example = {
  log: "accounts/anna",
  position: 8,
  revision: "5f0c1a2b3d4e.12.7-9b1c44e0a7d2",
  version: 0,
  state: { balance: 20 },
  unmigrated: null,
};

export const listedOutput = z
  .object({
    log: z.string().describe("The log's name."),
    position: stateOutput.shape.position,
    revision,
    version: z.int().nullable().describe("The version of the stored state, or null if none is stored yet."),
    state: stateOutput.shape.state.nullable().describe("The migrated state, or null if `unmigrated` is set."),
    unmigrated: z
      .object({
        state: stateOutput.shape.state.describe("The state as it is stored."),
        version: z.int().describe("Its version."),
        error: z.string().describe("Why the deployed code can't use it."),
      })
      .meta(z.openApiName("UnmigratedState"))
      .or(z.null())
      .describe("Set if the state's migration fails, its version is too new, or its handler was removed."),
  })
  .meta({ ...z.openApiName("ListedState"), example });

type Listed = z.infer<typeof listedOutput>;

const statesOutput = z
  .object({ states: z.array(listedOutput), cursor: cursorOutput })
  .meta({ ...z.openApiName("States"), example: { states: [example], cursor: null } });

/** `GET /v1/handlers/{handler}/states`. */
export const listStates = route({
  summary: "List a handler's states",
  description:
    "A page may be short or empty, and still have a `cursor`. Each state is current when it is read, but " +
    "the list is no snapshot of one moment.",
  allows: "read",
  problems: ["not-found", "log-not-found", "handler-blocked"],
  params: handlerParams,
  query: queryWithTimeout({
    log: logName.optional().meta({ description: "Select only this log's state." }),
    // A page can end at a system log, whose name no client may use.
    cursor: listQuery("states", z.string().regex(/^\S{1,255}$/)).cursor,
    limit: limitParameter("states"),
  }),
  responses: { 200: jsonResponseDoc("States, by the names of their logs.", statesOutput) },
  async handle({ c, params: { handler }, query: { log, cursor, limit }, context }) {
    const ctx = await context();
    const { shards } = await describeHandler(ctx, handler);
    if (!shards.some(({ hasState }) => hasState)) throw noState(handler);
    const selection = { log: log ?? null, after: cursor ?? null, limit: limitPerShard(ctx, log, limit) };
    const lists = await inEachShard(ctx, async (shard) => {
      const list = await sendReadOnlyOperation(shard, handler, { kind: "states", ...selection }).catch(
        nullIfHandlerUnknown,
      );
      return { items: list?.states ?? [], next: list?.next ?? null };
    });
    const page = mergedPage(lists, (state) => state.log, limit);
    if (log !== undefined && page.items.length === 0)
      throw new ProblemError("log-not-found", `There is no log ${log} that ${handler} handles.`);
    const shape = declarations().find(({ name }) => name === handler)?.stateShape;
    const states = shape ? listed(page.items, shape) : listedWithoutCode(page.items);
    return c.json({ states, cursor: page.cursor });
  },
});

function listed(items: readonly StateOfLog[], shape: StateShape): readonly Listed[] {
  const suffix = suffixOf(shape);
  return items.map(({ log, position, revision, state }) => {
    return {
      log,
      position,
      revision: revision + suffix,
      version: state?.version ?? null,
      ...migrated(state, shape),
    };
  });
}

function listedWithoutCode(items: readonly StateOfLog[]): readonly Listed[] {
  const error = "The deployed code does not declare this state.";
  return items.flatMap(({ state, ...item }) =>
    state ? { ...item, version: state.version, ...unmigrated(state, error) } : [],
  );
}

const settingInput = z
  .strictObject({
    // `z.record` would drop a field that is named `__proto__`.
    state: z.unknown().meta({ type: "object", description: "The whole new state, in the current shape." }),
    revision: revision.describe("The `revision` from the list of states."),
    force: z.boolean().optional().describe("Set it even if it has a changed type or an unknown field."),
  })
  .meta({ ...z.openApiName("NewState"), example: { state: { balance: 25 }, revision: example.revision } });

const setOutput = z.object({ position: stateOutput.shape.position, revision }).meta({
  ...z.openApiName("StateSet"),
  example: { position: 8, revision: "5f0c1a2b3d4e.12.8-9b1c44e0a7d2" },
});

/** `PUT /v1/handlers/{handler}/logs/{log}/state`. */
export const setHandlerState = route({
  summary: "Replace a handler's state in one log, if it is unchanged",
  description:
    "The position, the results of calls and the timers stay. The token needs `admin` and `read` on all " +
    "logs. The Worker's log gets a line of the kind `set-state`.",
  allows: "admin",
  problems: [
    "not-found",
    "log-not-found",
    "log-gone",
    "log-incomplete",
    "handler-blocked",
    "state-changed",
    "shape-mismatch",
    "storage-full",
  ],
  params: handlerLogParams,
  body: settingInput,
  // This leaves room for indentation and escapes.
  bodyBytesMax: 4 * STATE_BYTES_MAX,
  responses: { 200: jsonResponseDoc("The new state is committed.", setOutput) },
  async handle({ c, params, body, grant, context }) {
    // A tenant may have `admin` on its own logs, and must not set its own balance.
    assertAllowed(grant, "admin", "");
    assertAllowed(grant, "read", "");
    const { handler, log: name } = params;
    const shape = shapeOf(declarationFor(params, grant));
    const state = { ...shape.initial, json: checkedJson(body.state, shape) };
    const suffix = suffixOf(shape);
    if (!body.revision.endsWith(suffix)) throw stateChanged(name);
    const revision = body.revision.slice(0, -suffix.length);
    const ctx = await context();
    const request = { kind: "set-state", handler, name, state, revision } as const;
    if (!body.force) await assertKnownShape(ctx, request, shape);
    // The first line comes before the change, because this isolate may not live to see the answer. Neither
    // has the state, because an erasure could not remove it there.
    const line = {
      kind: "set-state",
      handler,
      log: name,
      revision: body.revision,
      ray: c.req.header("cf-ray"),
    };
    console.log(JSON.stringify({ ...line, outcome: "requested" }));
    const answer = await askLeader(ctx, request);
    console.log(JSON.stringify({ ...line, outcome: answer.kind }));
    if (answer.kind === "state-refused") throw refusalProblem(answer.refusal, name);
    if (answer.kind === "state-changed") throw stateChanged(name);
    return c.json({ position: answer.position, revision: answer.revision + suffix });
  },
});

/** Throws `shape-mismatch`. If the state changes after this read, the leader refuses the revision. */
async function assertKnownShape(ctx: RequestContext, request: SetStateRequest, shape: StateShape) {
  const { handler, name, state } = request;
  const answer = await treatAsReadOnly(ctx, askLeader(ctx, { kind: "state", handler, name } as const));
  const current = answer.kind === "state" ? migrated(answer.state, shape).state : null;
  const mismatch = shapeMismatch(JSON.parse(state.json), [JSON.parse(shape.initial.json), current ?? {}]);
  if (mismatch !== null)
    throw new ProblemError(
      "shape-mismatch",
      `${truncateProblemText(mismatch)}. If you mean that, force the change.`,
    );
}

/**
 * The part of a revision that stands for the code. Suppose that an operator lists a state in euros, and a
 * deployment then migrates to cents. The stored state is unchanged, but the repaired one has the old shape.
 */
const suffixOf = ({ initial: { version, json } }: StateShape): string =>
  `-${bytesToHex(sha256(utf8ToBytes(`${version} ${json}`))).slice(0, 12)}`;

const noState = (handler: string) => new ProblemError("not-found", `The handler ${handler} has no state.`);

const stateChanged = (log: string) =>
  new ProblemError("state-changed", `The state of ${log} does not have this revision. List it again.`);

function shapeOf({ name, stateShape }: WorkerDeclaration): StateShape {
  if (stateShape === null) throw noState(name);
  return stateShape;
}

function checkedJson(state: unknown, shape: StateShape): string {
  try {
    return shape.toJson(state);
  } catch (error) {
    throw new ProblemError("invalid-body", truncateProblemText((error as Error).message));
  }
}

function migrated(stored: StoredState | null, shape: StateShape): Pick<Listed, "state" | "unmigrated"> {
  try {
    return { state: JSON.parse(shape.migrated(stored).json), unmigrated: null };
  } catch (error) {
    return unmigrated(stored ?? shape.initial, (error as Error).message);
  }
}

const unmigrated = ({ json, version }: StoredState, error: string) => ({
  state: null,
  unmigrated: { state: JSON.parse(json), version, error },
});

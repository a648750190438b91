/**
 * Makes requests for all operations of the OpenAPI document, so that a new route or parameter is covered by
 * itself.
 */
import { gzipSync } from "node:zlib";
import { SignJWT } from "jose";
import { script } from "../../../dist/dashboard/files.js";
import { pack } from "../../../src/base/packed.ts";

type Texts = Readonly<Record<string, string>>;

interface Schema {
  readonly $ref?: string;
  readonly example?: unknown;
  readonly enum?: readonly string[];
  readonly maximum?: number;
}

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required?: boolean;
  readonly example?: unknown;
  readonly schema: Schema;
}

interface Content {
  readonly content?: Readonly<Record<string, { readonly example?: unknown; readonly schema?: Schema }>>;
}

export interface Operation {
  readonly operationId: string;
  readonly method: string;
  readonly path: string;
  readonly parameters?: readonly Parameter[];
  /** Empty if the operation needs no token. */
  readonly security?: readonly unknown[];
  readonly requestBody?: Content;
  readonly responses: Readonly<Record<string, Content>>;
}

export interface Probe {
  readonly method: string;
  readonly path: string;
  readonly headers: Texts;
  readonly body?: string | Uint8Array<ArrayBuffer>;
}

export type Send = (probe: Probe) => Promise<Response>;

export const vars = {
  TIMBERLINE_ADMIN_TOKEN: "admin",
  TIMBERLINE_JWT_SECRET: "s".repeat(32),
  TIMBERLINE_PUBLIC_LOGS: "on",
  TIMBERLINE_TENANT_QUOTA: "1",
};
export const admin = { Authorization: "Bearer admin" };

/** The headers of a tenant that may do everything with its logs. */
export async function tenant(prefix: string, limits = {}): Promise<Texts> {
  const token = new SignJWT({
    actions: ["read", "append", "call", "admin"],
    prefix,
    limits,
  }).setProtectedHeader({
    alg: "HS256",
  });
  return {
    Authorization: `Bearer ${await token.sign(new TextEncoder().encode(vars.TIMBERLINE_JWT_SECRET))}`,
  };
}

export const anonymous: Texts = { "CF-Connecting-IP": "192.0.2.1" };

const json = "application/json";
// The path is computed, because the types of the Worker and those of a local cluster don't fit into one
// program.
const { Harness } = await import(`${import.meta.dirname}/../worker/api/harness.ts`);
const document = (await new Harness().send("GET", "/openapi.json")).json;

export const operations: readonly Operation[] = [
  ...Object.entries<Record<string, Operation>>(document.paths).flatMap(([path, item]) =>
    Object.entries(item).map(([method, operation]) => ({ ...operation, path, method: method.toUpperCase() })),
  ),
  // `worker/api/service/openapi.test.ts` shows that a deployment has no other routes outside of the document.
  { operationId: "openapi", method: "GET", path: "/openapi.json", security: [], responses: {} },
];

/** Costly values that no schema shows, by the name of their parameter. */
const costlyValues: Readonly<Record<string, readonly string[]>> = {
  from: ["0", "snapshot"],
  limit: ["20000"],
};

/** The bodies that must name a log of the caller. All others come from the document. */
const bodiesFor = (log: string): Readonly<Record<string, unknown>> => ({
  restoreLogs: pack([
    {
      kind: "restore",
      name: `${log}-again`,
      from: "file",
      step: { kind: "begin", start: 0, beyond: 0, contentType: null, createdAt: 0, fork: null },
    },
  ]),
});

interface Subject {
  readonly log: string;
  readonly caller: Texts;
  /** The body for each type that has no example. */
  readonly text: string;
  /** Replaces the example of each number that is required, such as the position of a snapshot. */
  readonly position?: number;
}

/**
 * The requests for an operation: each type of body and of answer, and each choice and each maximum of a query
 * parameter.
 */
export function probesOf(
  operation: Operation,
  { log, caller, text, position = 1 }: Subject,
): readonly Probe[] {
  const { operationId, method, parameters = [], requestBody, responses } = operation;
  const stream = method === "PUT" ? `${log}-${position}` : log;
  const own: Texts = { log, path: stream, prefix: log, id: log, offset: "-1", file: script };
  const usualOf = ({ name, schema, example = schema.example }: Parameter): string =>
    own[name] ?? String(typeof example === "number" ? position : example);
  const path = parameters.reduce(
    (filled, one) => filled.replace(`{${one.name}}`, usualOf(one)),
    operation.path,
  );
  const inQuery = parameters.filter((one) => one.in === "query" && one.name !== "timeout_ms");
  const usual = Object.fromEntries(
    inQuery.filter((one) => one.required || one.name in own).map((one) => [one.name, usualOf(one)]),
  );
  const changes = inQuery.flatMap(({ name, schema: { enum: choices = [], maximum = Infinity } }) =>
    [...choices, ...(costlyValues[name] ?? []), ...(maximum < Number.MAX_SAFE_INTEGER ? [maximum] : [])].map(
      (value) => ({ [name]: String(value) }),
    ),
  );
  const bodies = Object.entries(requestBody?.content ?? {}).map(([type, { example, schema }]) => {
    const named: Schema | undefined = document.components.schemas[schema?.$ref?.split("/").at(-1) ?? ""];
    const known = bodiesFor(log)[operationId] ?? example ?? (named ?? schema)?.example;
    const value = known ?? (type === json ? {} : undefined);
    const body = value instanceof Uint8Array ? new Uint8Array(value) : (JSON.stringify(value) ?? text);
    return { body, headers: { "Content-Type": type.replace("*/*", "text/plain") } };
  });
  const accepts = Object.keys(responses[200]?.content ?? { "*/*": {} }).map((Accept) => ({
    headers: { Accept },
  }));
  const packed = parameters
    .filter(({ name }) => name === "content-encoding")
    .map(() => ({ body: new Uint8Array(gzipSync(text)), headers: { "Content-Encoding": "gzip" } }));
  const forms: readonly Pick<Probe, "headers" | "body">[] =
    bodies.length > 0 ? [...bodies, ...packed] : accepts;
  // The first and the last type differ most: JSON, and events or any bytes. All types with each change would
  // take too long.
  const ends = forms.filter((_, at) => at === 0 || at === forms.length - 1);
  return [{}, ...changes].flatMap((change, at) =>
    (at === 0 ? forms : ends).map((form) => ({
      ...form,
      method,
      path: `${path}?${new URLSearchParams({ ...usual, ...change })}`,
      headers: { ...form.headers, ...caller },
    })),
  );
}

export const titleOf = ({ method, path, headers }: Probe): string =>
  `${method} ${path} (${headers.Accept ?? headers["Content-Type"]}, ${headers.Authorization ? "tenant" : "anonymous"})`;

/** Sends a request of the administrator. Throws if it is refused. */
export async function arrange(
  send: Send,
  method: string,
  path: string,
  body: string | object,
): Promise<void> {
  const isText = typeof body === "string";
  const headers = { ...admin, "Content-Type": isText ? "text/plain" : json };
  const answer = await send({
    method,
    path: `/v1/${path}`,
    headers,
    body: isText ? body : JSON.stringify(body),
  });
  const text = await answer.text();
  if (!answer.ok) throw new Error(`${method} ${path}: ${text}`);
}

/**
 * Makes a public log with a batch for each text, and a consumer. Its time to live makes each read wait for a
 * second call.
 */
export async function makeLog(send: Send, log: string, texts: readonly string[]): Promise<void> {
  await arrange(send, "PUT", `logs/${log}`, { public: true, ttl_s: 31_536_000, content_type: "text/plain" });
  for (const text of texts) await arrange(send, "POST", `logs/${log}/records`, text);
  await arrange(send, "PUT", `logs/${log}/consumers/billing`, { position: 0 });
}

/** Makes a closed log of full pages, with a snapshot of the same size. */
export async function makeFullLog(send: Send, log: string, pages: number, text: string): Promise<void> {
  await makeLog(
    send,
    log,
    Array.from({ length: pages }, () => text),
  );
  await arrange(send, "PUT", `logs/${log}/snapshot?before=1`, text);
  await arrange(send, "POST", `logs/${log}/close`, {});
}

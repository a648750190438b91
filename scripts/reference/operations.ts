import { isProblemName } from "../../src/protocol/http/problem-table.ts";
import { document, type OpenApiResponse, type Operation, type Parameter } from "./document.ts";
import { boundsOf, choicesOf, exampleOf, schemaSections, typeOf } from "./schemas.ts";
import { table, withLinks } from "./table.ts";

/** Where an operation is, and what it is. */
type Route = readonly [method: string, path: string, operation: Operation];

const json = "application/json";

/**
 * The test of the docs does not run their examples: they need a handler, a split or a cluster in trouble, or
 * answer with problems although all is well. They are no `text`, which would be the output of the example
 * before.
 */
const notRun: readonly string[] = [
  "splitShard",
  "cancelSplit",
  "purgeCluster",
  "getHandlerActivity",
  "listProblems",
  "describeProblem",
];

/** Any request may have them, so docs/reference/http.md describes them once. */
const shared: readonly string[] = ["timeout_ms", "consistency", "min_index", "access_token"];

/** The operations with one of these tags, and the schemas of their bodies. */
export function operations(...tags: readonly string[]): string {
  const routes = Object.entries(document.paths)
    .flatMap(([path, methods]) =>
      Object.entries(methods).map(([method, operation]): Route => [method.toUpperCase(), path, operation]),
    )
    .filter(([, , { tags: own }]) => tags.includes(own[0] ?? ""))
    .toSorted(byUse);
  const schemas = routes.flatMap(([, , { requestBody, responses }]) =>
    [requestBody, ...Object.entries(responses).flatMap(([status, answer]) => (status < "4" ? answer : []))]
      .flatMap((body) => Object.values(body?.content ?? {}))
      .flatMap(({ schema }) => choicesOf(schema)),
  );
  const objects = schemas.length === 0 ? [] : ["## Objects", schemaSections(schemas)];
  return [...routes.map(section), ...objects].join("\n\n");
}

/** What deletes comes last, the parts before the whole. So the examples work in their order. */
function byUse([a, pathA]: Route, [b, pathB]: Route): number {
  const last = Number(a === "DELETE") - Number(b === "DELETE");
  return last === 0 && a === "DELETE" ? pathB.length - pathA.length : last;
}

function section(route: Route): string {
  const [method, path, { summary, description, security, parameters = [], requestBody, responses }] = route;
  const needed =
    security?.map(({ bearer = [] }) => bearer.map((action) => `\`${action}\``).join(" and ")).join(" or ") ||
    undefined;
  const rows = parameters
    .filter(({ name, in: where }) => where !== "path" && !shared.includes(name))
    .map(parameterRow);
  return [
    `## ${summary}`,
    `**\`${method} ${path}\`**${needed === undefined ? "" : `, needs ${needed}`}`,
    ...(description === undefined ? [] : [linked(description)]),
    ...(rows.length === 0 ? [] : [table(["parameter", "in", ""], rows)]),
    ...(requestBody === undefined
      ? []
      : [`Body${requestBody.required ? "" : ", optional"}: ${contentOf(requestBody)}.`]),
    table(["answer", ""], Object.entries(responses).flatMap(answerRow)),
    ...answerHeaders(route[2]),
    ...exampleOfRoute(route),
  ].join("\n\n");
}

function parameterRow({ name, in: where, description = "", schema }: Parameter): readonly string[] {
  return [`\`${name}\``, where, withLinks(`${description}${boundsOf(schema)}`)];
}

/** The answer that stands for all problems has no row. */
function answerRow([status, answer]: readonly [string, OpenApiResponse]): readonly (readonly string[])[] {
  if (status === "default") return [];
  const body = status < "4" && answer.content !== undefined ? ` ${contentOf(answer)}` : "";
  return [[status, `${linked(answer.description)}${body}`]];
}

function contentOf({ content = {} }: Pick<OpenApiResponse, "content">): string {
  const bodies = Object.entries(content).map(([type, { schema }]) => {
    const what = choicesOf(schema).length === 0 ? schema.description : typeOf(schema);
    const parts = [...(type === json ? [] : [`\`${type}\``]), ...(what === undefined ? [] : [linked(what)])];
    return parts.join(": ").replace(/\.$/, "");
  });
  return bodies.join("; ");
}

/** The headers of a good answer. */
function answerHeaders({ responses }: Operation): readonly string[] {
  const all = Object.entries(responses).flatMap(([status, { headers = {} }]) =>
    status < "4" ? Object.entries(headers) : [],
  );
  const rows = [...new Map(all)].map(([name, { description = "" }]) => [`\`${name}\``, linked(description)]);
  return rows.length === 0 ? [] : [table(["response header", ""], rows)];
}

/** A request that works, and its answer. Nobody types a body that is not JSON. */
function exampleOfRoute([method, path, operation]: Route): readonly string[] {
  const { operationId, parameters = [], requestBody, responses } = operation;
  const given = requestBody?.content[json];
  const body = given && exampleOf(given.schema);
  if (requestBody !== undefined && given === undefined) return [];
  const answer = Object.entries(responses).find(([status]) => status.startsWith("2"))?.[1];
  if (answer === undefined) return [];
  const implied = body === undefined ? "GET" : "POST";
  const command = [
    `curl ${method === "HEAD" ? "-I " : method === implied ? "" : `-X ${method} `}${urlOf(method, path, parameters)}`,
    ...(body === undefined ? [] : [`-H 'Content-Type: ${json}' -d '${JSON.stringify(body)}'`]),
  ];
  const taken = answer.content?.[json];
  const shown = taken && exampleOf(taken.schema);
  return [
    block(notRun.includes(operationId) || path.includes("{handler}") ? "md" : "sh", command.join(" \\\n  ")),
    ...(shown === undefined ? [] : [block("json", jsonText(shown))]),
  ];
}

const block = (language: string, text: string): string => `\`\`\`${language}\n${text}\n\`\`\``;

/**
 * With the examples of the parameters in the path, and of those in the query that the request needs. A
 * deletion needs all of them.
 */
function urlOf(method: string, path: string, parameters: readonly Parameter[]): string {
  const filled = path.replaceAll(/\{(\w+)\}/g, (_, name: string) =>
    String(parameters.find((parameter) => parameter.name === name)?.schema.example ?? 1),
  );
  const query = parameters.flatMap(({ name, in: where, required, schema }) =>
    (required || method === "DELETE") && where === "query" && schema.example !== undefined
      ? [`${name}=${schema.example}`]
      : [],
  );
  const url = `http://127.0.0.1:8787${filled}`;
  return query.length === 0 ? url : `'${url}?${query.join("&")}'`;
}

/** In one line if it is short, otherwise each member in a line. */
function jsonText(value: unknown): string {
  const line = JSON.stringify(value);
  if (line.length < 100 || Array.isArray(value)) return line;
  const members = Object.entries(Object(value)).map(
    ([name, member]) => `  "${name}": ${JSON.stringify(member)}`,
  );
  return `{\n${members.join(",\n")}\n}`;
}

/** Texts of the document with links for the problems and the messages of sessions that they name. */
function linked(text: string): string {
  const withProblems = text.replaceAll(/`([a-z-]+)`/g, (code, name: string) =>
    isProblemName(name) ? `[${code}](errors.md#${name})` : code,
  );
  return withLinks(withProblems)
    .replaceAll(/`#\/components\/schemas\/(Session\w+)`/g, "[`$1`](protocols.md#sessions)")
    .replaceAll(/`#\/components\/schemas\/(\w+)`/g, "`$1`");
}

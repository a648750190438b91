import type { Context } from "hono";
import { decodeBase64Url, encodeBase64Url } from "hono/utils/encode";
import { naturalParameter, parsedText } from "../../protocol/http/parameters.ts";
import { invalidRequest, parseRequestPart } from "../../protocol/http/validation.ts";
import * as z from "../../protocol/http/zod.ts";
import { ACCESS_TOKEN } from "../auth/credential.ts";

/** The headers that a schema describes. Throws the problem `invalid-request`. */
export function validatedHeaders<T extends z.ZodObject>(c: Context, schema: T): z.output<T> {
  const given: Record<string, string> = {};
  const { headers } = c.req.raw;
  for (const name of Object.keys(schema.shape)) {
    const value = headers.get(name);
    if (value !== null) given[name] = value;
  }
  return parseRequestPart(schema, "header", given);
}

/**
 * Returns the query parameters. Throws the problem `invalid-request` if one is repeated, because we can't
 * know which value was meant.
 */
export function parseQuery(c: Context): Readonly<Record<string, string | undefined>> {
  if (!c.req.url.includes("?")) return {};
  const twice = Object.entries(c.req.queries()).filter(([, values = []]) => values.length > 1);
  const issues = twice.map(([name]) => ({ path: [name], message: "is given more than once" }));
  if (issues.length > 0) throw invalidRequest("query", issues);
  return c.req.query();
}

/** The query parameter for a browser's `EventSource` or `WebSocket`, which can't send `Authorization`. */
export const accessTokenQuery = {
  [ACCESS_TOKEN]: z.string().optional().meta({
    description: "The token of a live reader that can't send a header. It must expire within an hour.",
  }),
};

/**
 * The query of a list of `things`. Its cursor is decoded to the last name of the previous page, which `name`
 * must accept.
 */
export const listQuery = (things: string, name: z.ZodType<string>) => ({
  limit: naturalParameter(1, 1_000)
    .default(100)
    .meta({ description: `The maximum number of ${things} in a page.`, default: 100 }),
  cursor: parsedText(
    (cursor) => name.safeParse(decodeListCursor(cursor)).data ?? null,
    "is not a cursor from this server",
  )
    .optional()
    .describe("The `cursor` from the previous page."),
});

/** The member of a list's response that gives the next `cursor`. */
export const cursorOutput = z
  .string()
  .nullable()
  .describe("The cursor for the next page, or null on the last page.");

const cursorPattern = /^[A-Za-z0-9_-]+={0,2}$/;

/** The cursor of the next page, for a page that ends with `name`. */
export function encodeListCursor(name: string): string {
  return encodeBase64Url(new TextEncoder().encode(name).buffer);
}

/** The name in a cursor; empty if the cursor is malformed. */
export function decodeListCursor(cursor: string): string {
  const isBase64 = cursor.length % 4 === 0 && cursorPattern.test(cursor);
  return isBase64 ? new TextDecoder().decode(decodeBase64Url(cursor)) : "";
}

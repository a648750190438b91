import { env } from "cloudflare:workers";
import { bodyLimit } from "hono/body-limit";
import { every } from "hono/combine";
import { HTTPException } from "hono/http-exception";
import { validator } from "hono/validator";
import * as z from "zod";

/** Answers 429 to an address that sends too many requests, and 413 to a large body. */
export const limits = every(
  async (c, next) => {
    const { success } = await env.POSTS.limit({ key: c.req.header("CF-Connecting-IP") ?? "" });
    return success ? next() : c.text("Too many requests. Try again in a minute.", 429);
  },
  bodyLimit({ maxSize: 1024 }),
);

/** Answers 400 unless the body fits. It must have the type JSON, which a form on another site can't send. */
export function jsonBody<Body extends object>(schema: z.ZodType<Body>) {
  return validator("json", (value) => {
    const { data, error } = schema.safeParse(value);
    if (error) throw new HTTPException(400, { message: z.prettifyError(error) });
    return data;
  });
}

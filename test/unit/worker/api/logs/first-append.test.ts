import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { Harness, problem } from "../../../../support/worker/api/harness.ts";

const path = "/v1/logs/a/records";
const batch = { records: [{ json: 1 }] };

test.each([
  ["", { json: 2 }, "application/json"],
  ["", { data: "x" }, null],
  ["?create=untyped", { json: 2 }, null],
])("a first append%s of JSON and %j creates a log of the type %s", async (query, record, type) => {
  const api = new Harness();
  const append = () => api.sendJson("POST", path + query, { records: [{ json: 1 }, record] });
  expect(await append()).toMatchObject({ status: 200, json: { start: 0, created: true } });
  expect((await append()).json).not.toHaveProperty("created");
  expect((await api.send("GET", "/v1/logs/a")).json).toMatchObject({ content_type: type, tail: 4 });
});

test.each([`${path}?create=false`, "/v1/stream/a"])("an append to %s creates no log", async (to) => {
  expect(await new Harness().sendJson("POST", to, batch)).toMatchObject(problem(404, "log-not-found"));
});

test("an append creates a log only if its token allows that", async () => {
  const TIMBERLINE_JWT_SECRET = "a secret that is long enough to sign tokens";
  const api = new Harness({ TIMBERLINE_JWT_SECRET });
  const append = async (...actions: string[]) => {
    const token = await sign(
      { actions, prefix: "a", exp: Math.floor(Date.now() / 1_000) + 600 },
      TIMBERLINE_JWT_SECRET,
    );
    return api.sendJson("POST", path, batch, { Authorization: `Bearer ${token}` });
  };
  const detail = `There is no log a. The token does not allow "create", so it can't create the log.`;
  expect(await append("append")).toMatchObject(problem(404, "log-not-found", { detail }));
  expect((await append("append", "create")).json).toMatchObject({ start: 0, created: true });
});

import { sign } from "hono/jwt";
import { expect, test } from "vitest";
import { secretIdOf } from "../../../../src/protocol/auth/secrets.ts";
import { Harness, oneRegion, problem, withLog } from "../../../support/worker/api/harness.ts";

test("each write refuses a condition that it does not document, before it asks any node", async () => {
  const api = new Harness(oneRegion);
  type Operations = Record<string, { readonly parameters?: readonly { readonly name: string }[] }>;
  const { paths } = (await api.send("GET", "/openapi.json")).json;
  const writes = Object.entries<Operations>(paths).flatMap(([path, operations]) =>
    ["put", "post", "delete"].flatMap((method) =>
      operations[method] ? [{ ...operations[method], path, method }] : [],
    ),
  );
  expect(writes.length).toBeGreaterThan(25);
  for (const { path, method, parameters = [] } of writes)
    for (const header of ["if-match", "if-none-match", "if-unmodified-since"]) {
      if (parameters.some(({ name }) => name === header)) continue;
      const answer = await api.send(method.toUpperCase(), path.replaceAll(/\{\w+\}/g, "1"), {
        headers: { [header]: '"7"' },
      });
      expect(answer, `${method} ${path}`).toMatchObject(
        problem(400, "invalid-request", { detail: expect.stringContaining(header) }),
      );
    }
  expect(api.nodes.asked).toEqual([]);
});

const user = { subject: "ann", actions: ["read"], prefix: "" } as const;

test.each(["/v1/logs/a/records", "/v1/stream/a"])(
  "no foreign page reads %s with a user's login",
  async (path) => {
    const api = await withLog();
    const init = { headers: { Origin: "http://timberline.localhost:81", Authorization: "Basic YTpi" } };
    const read = (options: object) =>
      api.within("", { authorize: () => user, ...options }).send("GET", path, init);
    expect(await read({})).toMatchObject(problem(403, "forbidden"));
    expect(await read({ origins: "*" })).toMatchObject(problem(500, "misconfigured"));
    expect((await read({ origins: [init.headers.Origin] })).status).toBe(200);
  },
);

test.each([
  [undefined, 500],
  [null, 200],
])("the subject %s from `authorize` gives %i", async (subject, status) => {
  const api = (await withLog()).within("", { authorize: () => ({ ...user, subject: subject as null }) });
  expect((await api.read("a")).status).toBe(status);
});

test("no response in the OpenAPI document forbids new fields", async () => {
  const { paths, components } = (await new Harness(oneRegion).send("GET", "/openapi.json")).json;
  const operations = Object.values<object>(paths).flatMap(Object.values);
  const reached = new Set([
    components.schemas.SessionServerMessage,
    ...operations.map(({ responses }) => responses),
  ]);
  for (const part of reached) {
    const text = JSON.stringify(part);
    expect(text).not.toContain('"additionalProperties":false');
    for (const [, name = ""] of text.matchAll(/"\$ref":"#\/components\/schemas\/(\w+)"/g))
      reached.add(components.schemas[name]);
  }
  expect(reached).toContain(components.schemas.Retention);
});

test.each(["/v1/sessions", "/v1/logs/a/records"])(
  "a socket for %s names the secret that has admitted it",
  async (path) => {
    const vars = {
      TIMBERLINE_ADMIN_TOKEN: "admin",
      TIMBERLINE_JWT_SECRET: "n".repeat(32),
      TIMBERLINE_JWT_SECRET_PREVIOUS: "o".repeat(32),
    };
    const api = (await withLog()).deployed(vars);
    const kind = path === "/v1/sessions" ? { Upgrade: "websocket" } : { Accept: "text/event-stream" };
    for (const secret of Object.values(vars)) {
      const token = secret === "admin" ? secret : await sign(user, secret, "HS256");
      const { body } = await api.request("GET", path, {
        headers: { ...kind, Authorization: `Bearer ${token}` },
      });
      expect(api.nodes.sockets.at(-1)?.opening.secretId).toBe(secretIdOf(secret));
      await body?.cancel();
    }
  },
);

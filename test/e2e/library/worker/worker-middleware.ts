/** Mounts the API once behind each of Hono's middlewares, at `/NAME`. */
import { Hono, type MiddlewareHandler } from "hono";
import { basicAuth } from "hono/basic-auth";
import { bearerAuth } from "hono/bearer-auth";
import { bodyLimit } from "hono/body-limit";
import { cache } from "hono/cache";
import { every, except } from "hono/combine";
import { compress } from "hono/compress";
import { contextStorage } from "hono/context-storage";
import { cors } from "hono/cors";
import { csrf } from "hono/csrf";
import { etag } from "hono/etag";
import { ipRestriction } from "hono/ip-restriction";
import { jsxRenderer } from "hono/jsx-renderer";
import { jwk } from "hono/jwk";
import { jwt } from "hono/jwt";
import { languageDetector } from "hono/language";
import { logger } from "hono/logger";
import { methodNotAllowed } from "hono/method-not-allowed";
import { methodOverride } from "hono/method-override";
import { mount } from "hono/mount";
import { poweredBy } from "hono/powered-by";
import { prettyJSON } from "hono/pretty-json";
import { requestId } from "hono/request-id";
import { secureHeaders } from "hono/secure-headers";
import { serveStatic } from "hono/serve-static";
import { timeout } from "hono/timeout";
import { timing } from "hono/timing";
import { appendTrailingSlash, trimTrailingSlash } from "hono/trailing-slash";
import { handle, timberline } from "../../../../src/index.ts";
import { adminGrant } from "../../../../src/protocol/auth/grant.ts";

export { TimberlineCache, TimberlineNode, TimberlineRunner } from "../../../../src/index.ts";

handle("notes", { logs: "notes", state: { text: "" } }, ({ json }, { state }) => {
  state.text = String(json);
});

const app = new Hono();
const authorize = () => ({ ...adminGrant, subject: null });

/** By the names of their modules. */
const builtIn: Record<string, MiddlewareHandler> = {
  "basic-auth": basicAuth({ username: "ada", password: "secret" }),
  "bearer-auth": bearerAuth({ token: "secret" }),
  "body-limit": bodyLimit({ maxSize: 100_000 }),
  cache: cache({ cacheName: "site", cacheControl: "max-age=3600", wait: true }),
  combine: every(cors(), secureHeaders(), etag(), timing()),
  compress: compress(),
  "context-storage": contextStorage(),
  cors: cors(),
  csrf: csrf(),
  etag: etag(),
  "ip-restriction": ipRestriction(() => "127.0.0.1", { allowList: ["127.0.0.1"] }),
  "jsx-renderer": jsxRenderer(),
  jwk: jwk({ keys: [], alg: ["RS256"], allow_anon: true }),
  jwt: jwt({ secret: "secret", alg: "HS256" }),
  language: languageDetector({ supportedLanguages: ["en"], fallbackLanguage: "en" }),
  logger: logger(() => {}),
  "method-not-allowed": methodNotAllowed({ app }),
  "method-override": methodOverride({ app }),
  mount: mount(timberline({ basePath: "/mount", authorize }).fetch, { replaceRequest: false }),
  "powered-by": poweredBy(),
  "pretty-json": prettyJSON({ force: true }),
  "request-id": requestId(),
  "secure-headers": secureHeaders(),
  "serve-static": serveStatic({ getContent: async () => null }),
  timeout: timeout(60_000),
  timing: timing(),
  "trailing-slash": trimTrailingSlash(),
};

const others: Record<string, MiddlewareHandler> = {
  "append-slash": appendTrailingSlash(),
  excepted: except("/excepted/*", appendTrailingSlash(), compress()),
  "no-sockets": async (c, next) => (c.req.header("Upgrade") ? c.body(null, 500) : next()),
};

for (const [name, middleware] of Object.entries({ ...builtIn, ...others })) {
  app.use(`/${name}/*`, middleware);
  app.get(`/${name}/own`, (c) => c.text("the site's own route"));
  app.route(`/${name}`, timberline({ authorize }));
}

export default app.route("/", timberline());

declare namespace Cloudflare {
  interface Env {
    DB: D1Database;
    POSTS: RateLimit;
  }
  interface GlobalProps {
    mainModule: typeof import("./index.ts");
  }
}

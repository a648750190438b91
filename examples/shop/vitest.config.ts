import { cloudflareTest, readD1Migrations } from "@cloudflare/vitest-plugin";
import { defineConfig } from "vitest/config";

export default defineConfig({
  plugins: [cloudflareTest({ wrangler: { configPath: "./wrangler.jsonc" } })],
  test: {
    testTimeout: 60_000,
    hookTimeout: 60_000,
    provide: { migrations: await readD1Migrations("migrations") },
  },
});

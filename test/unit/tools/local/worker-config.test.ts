import { globSync, readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { COMPATIBILITY_DATE } from "../../../../src/tools/local/manifest.ts";

const deployed = readFileSync(new URL("../../../../wrangler.toml", import.meta.url), "utf8");

test("a local cluster has the compatibility date of wrangler.toml", () => {
  expect(deployed).toContain(`\ncompatibility_date = "${COMPATIBILITY_DATE}"\n`);
});

/** All configurations that bind the nodes: whole files, and the code blocks of the docs. */
const configurations = globSync([
  "wrangler.toml",
  "{templates,examples/projects}/*/wrangler.toml",
  "docs/**/*.md",
]).flatMap((file) =>
  readFileSync(file, "utf8")
    .split("```")
    .filter((text) => text.includes('class_name = "TimberlineNode"'))
    .map((text) => ({ file, text })),
);

test.each(configurations)("$file has the settings that Timberline needs on Cloudflare", ({ text }) => {
  expect(text).toMatch(/^compatibility_flags = .*"enable_request_signal", "no_web_socket_compression"/m);
  expect(text).toContain('code_update_strategy = { mode = "deferred", max_delay = 30 }');
  for (const [, name] of text.matchAll(/^class_name = "(\w+)"/gm))
    expect(text).toContain(`\n${name} = { type = "durable-object", storage = "sqlite" }`);
  expect(text).not.toContain("[[migrations]]");
});

import { cpSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { afterAll, beforeAll, expect, inject, test } from "vitest";
import { withCluster } from "../../../src/tools/local/cluster.ts";
import { honoRanges } from "../../../src/tools/local/manifest.ts";
import { compilers, Project } from "../../support/package/project.ts";

const project = new Project();
beforeAll(() => project.install(inject("archive"), honoRanges().previous));
afterAll(() => project.remove());

const worker = `import { Hono } from "hono";
  import { timberline } from "timberline";
  export { TimberlineRunner, TimberlineNode } from "timberline";
  export default new Hono().route("/sites/:site", timberline()).route("/", timberline());`;

const versionIn = (folder: string): string =>
  JSON.parse(readFileSync(join(folder, "node_modules/hono/package.json"), "utf8")).version;

async function expectToServe(data: string): Promise<void> {
  project.write("worker.js", worker);
  const paths = { entryPoint: join(project.directory, "worker.js"), data: join(project.directory, data) };
  await withCluster({ ...paths, nodes: 1, port: 0 }, async ({ url }) => {
    const stream = `${url}/sites/a/v1/stream/hello`;
    const created = await fetch(stream, { method: "PUT", body: "first light" });
    expect(created.headers.get("Location")).toBe(stream);
    expect(await (await fetch(`${stream}?offset=-1`)).text()).toBe("first light");
  });
}

test("a Worker with Hono 4 mounts the package", async () => {
  expect(versionIn(project.directory)).toMatch(/^4\./);
  await expectToServe("one-copy");
});

test("it also type-checks and serves if the package has Hono 5 for itself", async () => {
  cpSync("node_modules/hono", project.installed("node_modules/hono"), { recursive: true });
  expect(versionIn(project.installed("."))).toMatch(/^5\./);
  const options = [
    "--noEmit",
    "--singleThreaded",
    "--strict",
    "--skipLibCheck",
    "--lib",
    "es2022",
    "--types",
    "@cloudflare/workers-types",
  ];
  await project.run(process.execPath, join(dirname(compilers.present), "bin/tsc"), ...options, "site.ts");
  await expectToServe("two-copies");
});

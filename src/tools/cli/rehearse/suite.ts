import { existsSync } from "node:fs";
import { mkdir, readFile, writeFile } from "node:fs/promises";
import { createRequire } from "node:module";
import { extname, join } from "node:path";
import { pathToFileURL } from "node:url";
import { howToInstall } from "../../local/manifest.ts";
import { checkedFinding, type Finding, findTool, notRunFinding, runExecutable, type Trial } from "./trial.ts";

const SUITE_NAME = "@durable-streams/server-conformance-tests";
const WHAT = "public suite";

/** The part of Vitest's JSON report that is used. */
interface Results {
  readonly testResults: readonly {
    readonly message: string;
    readonly assertionResults: readonly { readonly status: string; readonly fullName: string }[];
  }[];
}

export const suiteAdvice = (): string => `The public suite is not installed: ${howToInstall(SUITE_NAME)}`;

export const findSuite = (): string | null => findTool(SUITE_NAME);

/** Runs the public suite of Durable Streams with its own Vitest, in a new folder of `directory`. */
export async function runConformanceSuite(
  { url, token, suite = "", signal }: Trial,
  directory: string,
): Promise<readonly Finding[]> {
  const tool = findSuite();
  if (tool === null) return [notRunFinding(WHAT, suiteAdvice())];
  const cwd = join(directory, "suite");
  await mkdir(cwd);
  await writeFile(join(cwd, "suite.test.mjs"), await testFile(tool));
  const test = {
    testNamePattern: suite,
    testTimeout: 120_000,
    reporters: ["json"],
    outputFile: "results.json",
  };
  await writeFile(
    join(cwd, "vitest.config.mjs"),
    `export default ${JSON.stringify({ test, cacheDir: "cache" })};`,
  );
  const env = { ...process.env, CONFORMANCE_URL: url, CONFORMANCE_TOKEN: token };
  const vitest = createRequire(tool).resolve("vitest/package.json");
  const { isOk, stderr } = await runExecutable(vitest, ["run"], { cwd, env, signal });
  signal.throwIfAborted();
  const file = join(cwd, test.outputFile);
  if (!existsSync(file)) throw new Error(`Vitest failed: ${stderr}`);
  return [suiteFinding(JSON.parse(await readFile(file, "utf8")), isOk)];
}

async function testFile(tool: string): Promise<string> {
  const suite = new URL(JSON.parse(await readFile(tool, "utf8")).module, pathToFileURL(tool));
  const options = new URL(`./suite-options${extname(import.meta.url)}`, import.meta.url);
  const proxy = new URL(`../proxy${extname(import.meta.url)}`, import.meta.url);
  return `import { runConformanceTests } from ${JSON.stringify(suite)};
    import { prepareSuite } from ${JSON.stringify(options)};
    import { useProxy } from ${JSON.stringify(proxy)};
    await useProxy();
    runConformanceTests(prepareSuite());`;
}

/** Summarizes the suite's results. A run without any passing test counts as a failure. */
export function suiteFinding({ testResults }: Results, isOk: boolean): Finding {
  const tests = testResults.flatMap(({ assertionResults }) => assertionResults);
  const failed = tests.filter(({ status }) => status === "failed").map(({ fullName }) => fullName);
  const passed = tests.filter(({ status }) => status === "passed").length;
  const counts =
    `${passed} passed, ${failed.length} failed, ` + `${tests.length - passed - failed.length} left out`;
  const reasons = [...testResults.map(({ message }) => message), ...failed].filter(Boolean).slice(0, 10);
  return checkedFinding(WHAT, isOk && passed > 0, [counts, ...reasons].join("; "));
}

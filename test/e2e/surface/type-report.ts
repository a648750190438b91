import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { basename, join, resolve } from "node:path";
import { Extractor, ExtractorConfig, ExtractorLogLevel } from "@microsoft/api-extractor";
import manifest from "../../../package.json" with { type: "json" };

/** API Extractor's report on the types of the built package. */
export function typeReport(): string {
  const folder = mkdtempSync(join(tmpdir(), "timberline-types-"));
  try {
    const entryPoint = join(folder, "index.d.ts");
    writeFileSync(entryPoint, allExports());
    const { succeeded } = Extractor.invoke(configOf(entryPoint, folder), {
      localBuild: true,
      messageCallback(message) {
        message.handled = message.logLevel !== ExtractorLogLevel.Error;
      },
    });
    if (!succeeded) throw new Error("API Extractor could not read the types in dist/.");
    // Without these notes, a new comment changes no report.
    return readFileSync(join(folder, "types.api.md"), "utf8").replaceAll(/(\n *\/\/)? \(undocumented\)/g, "");
  } finally {
    rmSync(folder, { recursive: true });
  }
}

/**
 * A module with a namespace for each export of the package. Most of them reach the whole client, which
 * separate reports would each repeat.
 */
function allExports(): string {
  const lines = Object.entries(manifest.exports).flatMap(([path, files]) => {
    if (typeof files === "string") return [];
    const name = `${path === "." ? "main" : basename(path)}Exports`;
    return `import * as ${name} from ${JSON.stringify(resolve(files.default))}; export { ${name} };`;
  });
  return lines.join("\n");
}

function configOf(entryPoint: string, folder: string): ExtractorConfig {
  const compilerOptions = {
    module: "esnext",
    moduleResolution: "bundler",
    lib: ["esnext", "dom"],
    types: ["node", "@cloudflare/workers-types"],
    skipLibCheck: true,
  };
  return ExtractorConfig.prepare({
    configObjectFullPath: undefined,
    packageJsonFullPath: resolve("package.json"),
    configObject: {
      projectFolder: resolve(),
      mainEntryPointFilePath: entryPoint,
      compiler: { overrideTsconfig: { compilerOptions, files: [entryPoint] }, skipLibCheck: true },
      newlineKind: "lf",
      apiReport: {
        enabled: true,
        reportFileName: "types",
        reportFolder: folder,
        reportTempFolder: folder,
        // A change to a parameter's type can break callers, even if they can't import that type.
        includeForgottenExports: true,
        tagsToReport: { "@experimental": true },
      },
    },
  });
}

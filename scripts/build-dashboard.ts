import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { basename } from "node:path";
import { fileURLToPath } from "node:url";
import { buildSync } from "esbuild";
import MarkdownIt from "markdown-it";

/**
 * Builds `dist/dashboard/` from `src/dashboard/`: a module, `#dashboard`, that the Worker contains. So the
 * dashboard is there wherever the Worker runs, even as part of another one, and needs no settings.
 */
export function buildDashboard(): void {
  const root = fileURLToPath(new URL("..", import.meta.url));
  const { outputFiles } = buildSync({
    absWorkingDir: root,
    entryPoints: ["src/dashboard/main.tsx", "src/dashboard/style.css"],
    // The content is in the name, so that browsers may keep a file for ever.
    entryNames: "[name]-[hash]",
    bundle: true,
    minify: true,
    write: false,
    define: { INCIDENTS: JSON.stringify(incidentGuide(root)) },
    format: "esm",
    target: "es2023",
    outdir: "page",
    logLevel: "warning",
  });
  const files = Object.fromEntries(outputFiles.map(({ path, text }) => [basename(path), text]));
  const nameOf = (start: string): string => Object.keys(files).find((name) => name.startsWith(start)) ?? "";
  const values = { script: nameOf("main-"), style: nameOf("style-"), files };
  const lines = Object.entries(values).map(
    ([name, value]) => `export const ${name} = ${JSON.stringify(value)};\n`,
  );
  mkdirSync(`${root}/dist/dashboard`, { recursive: true });
  replace(`${root}/dist/dashboard/files.js`, lines.join(""));
  replace(`${root}/dist/dashboard/files.d.ts`, types);
}

/** Writes a file only if it differs, because another program may be reading it. */
function replace(path: string, text: string): void {
  if (!existsSync(path) || readFileSync(path, "utf8") !== text) writeFileSync(path, text);
}

/**
 * The guide for incidents as HTML, without its exercise. Of links to other documents only the words stay,
 * because a deployed dashboard does not have them.
 */
function incidentGuide(root: string): string {
  const [text = ""] = readFileSync(`${root}/docs/guides/incidents.md`, "utf8").split("\n## Practise");
  const linked = text.replace(/\[([^\]]+)\]\((?!#|https:)[^)]*\)/g, "$1").replaceAll("](#", "](#/incidents/");
  return new MarkdownIt()
    .render(linked)
    .replace(
      /<h2>(.*?)<\/h2>/g,
      (_, title) => `<h2 id="${title.toLowerCase().replaceAll(" ", "-")}">${title}</h2>`,
    );
}

const types = `/** The names of the files that the dashboard begins with. */
export declare const script: string;
export declare const style: string;
/** All files of the dashboard, by name. */
export declare const files: Readonly<Record<string, string>>;
`;

if (import.meta.main) buildDashboard();

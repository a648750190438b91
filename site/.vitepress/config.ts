import { cpSync, existsSync } from "node:fs";
import { join } from "node:path";
import { defineConfig } from "vitepress";
import { fileNames } from "./file-names.ts";
import { pagePath, readmeLinks } from "./links.ts";
import { isForDevelopers, sidebar } from "./navigation.ts";

// VitePress takes a link with an unknown extension for one to a page.
process.env.VITE_EXTRA_EXTENSIONS = "jsx,tsx";

/** `site/types` makes these pages. A test builds the site without them. */
const types = existsSync(new URL("../../types", import.meta.url))
  ? [{ text: "Types", link: "/types/", activeMatch: "^/types/" }]
  : [];

/** The site has the pages of this repository, in the same folders. So their links work here and there. */
export default defineConfig({
  title: "Timberline",
  description: "A durable, ordered log on Cloudflare's edge",
  // Without it, browsers ask for an icon that is not there.
  head: [["link", { rel: "icon", href: "data:," }]],
  srcDir: "..",
  srcExclude: ["templates/**", "dist/**", "test/e2e/surface/**"],
  rewrites: pagePath,
  outDir: "dist",
  cacheDir: "../node_modules/.vitepress",
  markdown: { config: (markdown) => markdown.use(readmeLinks).use(fileNames) },
  vite: {
    plugins: [
      {
        // Vite would look for VitePress's dependencies in `srcDir`, and warn that they are missing. They work
        // without being bundled first.
        name: "packages-of-the-site",
        configResolved({ optimizeDeps }) {
          optimizeDeps.include =
            optimizeDeps.include?.filter((name) => !name.startsWith("vitepress >")) ?? [];
        },
      },
    ],
    esbuild: {
      // For the simulation. A string keeps VitePress's older esbuild from reading tsconfig.json, whose target
      // it does not know.
      tsconfigRaw: JSON.stringify({ compilerOptions: { jsx: "react-jsx", jsxImportSource: "preact" } }),
    },
  },
  themeConfig: {
    nav: [{ text: "Documentation", link: "/docs/" }, ...types],
    // The pages of types lead to each other.
    sidebar: { "/": sidebar(), "/types/": [] },
    // Diagrams and code need the width, so the outline is a menu above the page.
    aside: false,
    outline: "deep",
    search: {
      provider: "local",
      options: {
        _render: (text, page, markdown) =>
          isForDevelopers(page.relativePath) ? "" : markdown.render(text, page),
      },
    },
  },
  /** Pages link to these as files. */
  buildEnd({ outDir }) {
    for (const path of [
      "examples",
      "monitoring",
      "test/unit/raft/transcripts",
      "test/unit/node/leader-death.test.ts",
    ])
      cpSync(path, join(outDir, path), {
        recursive: true,
        // An example's own index.html must not replace the page of its README.
        force: false,
        filter: (path) => !/node_modules|\.md$/.test(path),
      });
  },
});

import type { MarkdownRenderer } from "vitepress";

/** Shows the name in ```ts [worker.ts] above its block. VitePress only does that in a group of blocks. */
export function fileNames({ renderer, utils }: MarkdownRenderer): void {
  const { fence } = renderer.rules;
  if (fence === undefined) throw new Error("VitePress has no rule for code blocks.");
  renderer.rules.fence = (tokens, at, ...rest) => {
    // VitePress's rule removes the name from the token.
    const name = /\[(.+)\]/.exec(tokens[at]?.info ?? "")?.[1];
    const block = fence(tokens, at, ...rest);
    if (name === undefined) return block;
    return `<figure class="file"><figcaption>${utils.escapeHtml(name)}</figcaption>${block}</figure>`;
  };
}

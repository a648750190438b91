/** Whether a text matches a pattern in which `*` stands for any characters. */
export function matchesWildcard(pattern: string, text: string): boolean {
  const source = pattern.replaceAll(/[^\w*]/g, "\\$&").replaceAll("*", ".*");
  return new RegExp(`^${source}$`).test(text);
}

/**
 * Whether the text of a .gitignore or an .assetsignore definitely excludes a file. The last match decides.
 */
export function ignoresFile(rules: string, file: string): boolean {
  const last = rules.split(/\r?\n/).findLast((rule) => {
    const pattern = rule.trimEnd().replace(/^!?(\/|\*\*\/)?/, "");
    return matchesWildcard(rule.startsWith("!") ? pattern.replaceAll(/\?|\[.*\]|\\/g, "*") : pattern, file);
  });
  return last !== undefined && !last.startsWith("!");
}

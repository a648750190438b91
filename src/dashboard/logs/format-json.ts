const tokens = /"[^"\\]*(?:\\.[^"\\]*)*"|[[{]\s*[\]}]|[[\]{},:]|\s+/g;

/** Lays out valid JSON as `JSON.stringify` does, but keeps each number as it is written. */
export function formatJson(json: string, indent = ""): string {
  let depth = 0;
  const newLine = (change: number): string => {
    depth += change;
    return indent && `\n${indent.repeat(depth)}`;
  };
  return json.replace(tokens, (token) => {
    if (token.startsWith('"')) return JSON.stringify(JSON.parse(token));
    if (token === "[" || token === "{") return token + newLine(1);
    if (token === "]" || token === "}") return newLine(-1) + token;
    if (token === ",") return token + newLine(0);
    return token === ":" && indent !== "" ? ": " : token.replace(/\s/g, "");
  });
}

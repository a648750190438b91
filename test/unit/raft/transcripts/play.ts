import { isSetup, Stage } from "./commands.ts";
import { formatChanges, formatMessage, viewOf } from "./format.ts";

/**
 * Plays a transcript's commands. Returns the transcript with the actual outcome below each command. An
 * invalid command throws an error with its place.
 */
export function play(file: string, text: string): string {
  const stage = new Stage();
  const lines = text.trimEnd().split("\n");
  const played = lines.flatMap((line, i) => {
    // Indented lines are outcomes, and are written again.
    if (line.startsWith("  ")) return [];
    if (line === "" || line.startsWith("#")) return [line];
    try {
      return [line, ...outcome(stage, line.split(/\s+/)).map((what) => `  ${what}`)];
    } catch (cause) {
      const why = cause instanceof Error ? cause.message : String(cause);
      throw new Error(`${file}:${i + 1}: "${line}": ${why}`, { cause });
    }
  });
  return `${played.join("\n")}\n`;
}

function outcome(stage: Stage, words: readonly string[]): readonly string[] {
  const [name = ""] = words;
  if (isSetup(name)) {
    stage.run(words);
    return [];
  }
  const { cluster } = stage;
  const sentBefore = cluster.sent.length;
  const before = cluster.nodes.map(viewOf);
  stage.run(words);
  const changes = cluster.nodes.flatMap((node, i) => formatChanges(node, before[i] ?? viewOf(node)));
  const sent = cluster.sent.slice(sentBefore);
  const messages =
    name === "run" ? [`${sent.length} more messages until all is quiet`] : sent.map(formatMessage);
  return [...stage.said, ...changes, ...messages];
}

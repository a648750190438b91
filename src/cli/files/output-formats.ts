import { Option } from "commander";
import { visible, visibleLines } from "../../wording/text.ts";
import { styled } from "../output.ts";
import { bytesIn } from "./records.ts";

/** How records are shown: their bytes as they were appended, with their place and time, or as JSON. */
const outputFormats = ["text", "full", "json"] as const;
export type OutputFormat = (typeof outputFormats)[number];

export function formatOption(): Option {
  return new Option(
    "--format <FORMAT>",
    "the bytes as they were appended, with place and time, or JSON (as --json)",
  )
    .choices(outputFormats)
    .default("text");
}

/** Records, which come as lines of NDJSON. On a terminal their control characters are shown, and otherwise they stay as they are. */
export function shown(lines: readonly string[], format: OutputFormat, isOnTerminal: boolean): Buffer {
  if (format === "full") return Buffer.concat(lines.flatMap((line) => withPlace(line, isOnTerminal)));
  const bytes = Buffer.concat(
    lines.map((line) => (format === "json" ? Buffer.from(`${line}\n`) : bytesIn(line))),
  );
  return isOnTerminal ? Buffer.from(visibleLines(String(bytes))) : bytes;
}

function withPlace(line: string, isOnTerminal: boolean): readonly Buffer[] {
  const { seq, timestamp, headers } = JSON.parse(line) as {
    readonly seq: number;
    readonly timestamp: number;
    readonly headers: Readonly<Record<string, string>>;
  };
  const named = Object.entries(headers).map(([name, value]) => ` ${name}=${value}`);
  const place = styled("dim", visible(`${seq} ${new Date(timestamp).toISOString()}${named.join("")}`));
  const bytes = shown([line], "text", isOnTerminal);
  const end = bytes.at(-1) === 0x0a ? "" : "\n";
  return [Buffer.from(`${place}  `), bytes, Buffer.from(end)];
}

import type { Counts, Durations } from "../../transport/status.ts";

/** The text-based format of Prometheus, version 0.0.4. */
export const expositionType = "text/plain; version=0.0.4; charset=utf-8";

export type Labels = Readonly<Record<string, string | number>>;

/** One line: `suffix` follows the metric's name. */
export interface Sample {
  readonly suffix?: string;
  readonly labels?: Labels;
  readonly value: number;
}

/** What is known of things of one kind. */
export interface Metric<T> {
  readonly name: string;
  readonly type: "gauge" | "counter" | "histogram";
  readonly help: string;
  /** Empty if the thing does not report it. */
  readonly of: (thing: T) => readonly Sample[];
}

/** The metrics of these things. `labelsOf` tells one from another. */
export function exposition<T>(
  metrics: readonly Metric<T>[],
  things: readonly T[],
  labelsOf: (thing: T) => Labels,
): string {
  if (things.length === 0) return "";
  const families = metrics.map(({ name, type, help, of }) => {
    const lines = things.flatMap((thing) => of(thing).map((sample) => lineOf(name, labelsOf(thing), sample)));
    return `# HELP ${name} ${help}\n# TYPE ${name} ${type}\n${lines.join("")}`;
  });
  return families.join("");
}

function lineOf(name: string, whose: Labels, { suffix = "", labels, value }: Sample): string {
  const pairs = Object.entries({ ...whose, ...labels }).map(([label, text]) => `${label}="${escaped(text)}"`);
  return `${name}${suffix}{${pairs.join(",")}} ${value}\n`;
}

const escaped = (text: string | number): string =>
  String(text).replace(/[\\"]/g, "\\$&").replaceAll("\n", "\\n");

/** One sample for each thing that was counted, named by `label`. */
export function countSamples(label: string, counts: Counts): readonly Sample[] {
  return Object.entries(counts).map(([about, value]) => ({ labels: { [label]: about }, value }));
}

/** A histogram in seconds. Its buckets count all durations up to their bound. */
export function durationSamples({ boundsMs, counts, sumMs }: Durations): readonly Sample[] {
  let count = 0;
  const buckets = counts.map((own, at) => {
    count += own;
    const bound = boundsMs[at];
    return { suffix: "_bucket", labels: { le: bound === undefined ? "+Inf" : bound / 1000 }, value: count };
  });
  return [...buckets, { suffix: "_sum", value: sumMs / 1000 }, { suffix: "_count", value: count }];
}

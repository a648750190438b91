import { useEffect, useRef, useState } from "preact/hooks";
import UPlot from "uplot";
import { formatRounded } from "../../wording/text.ts";
import { formatTimeOfDay } from "../widgets.tsx";
import type { ChartValues } from "./measures.ts";

/** The shortest time that a chart spans. */
const SHORTEST_S = 60;

interface ChartProps {
  readonly name: string;
  /** The value of each line over time. `at` is in seconds since the epoch. */
  readonly points: readonly { readonly at: number; readonly values: ChartValues }[];
}

/** One measure over the last minutes. All charts show their values at the time under the pointer. */
export function Chart({ name, points }: ChartProps) {
  const [pointed, setPointed] = useState<number | null>(null);
  const lines = [...new Set(points.flatMap(({ values }) => Object.keys(values)))];
  const point = points[pointed ?? points.length - 1];
  const known = points.flatMap(({ values }) => Object.values(values).filter((value) => value !== null));
  return (
    <figure class="card stack">
      <figcaption>
        <h2>{name}</h2>
        <span class="soft">
          {pointed !== null && point ? `at ${timeOf(point.at)}` : `highest ${textOf(Math.max(0, ...known))}`}
        </span>
        <ul>
          {lines.map((line, at) => (
            <li key={line}>
              <i style={{ color: `var(--line-${at % COLOURS})` }} /> {line}{" "}
              <b>{textOf(point?.values[line])}</b>
            </li>
          ))}
        </ul>
      </figcaption>
      <Plot key={lines.join()} lines={lines} points={points} onPoint={setPointed} />
    </figure>
  );
}

/** How many colours the style sheet has for lines. */
const COLOURS = 7;

interface PlotProps extends Pick<ChartProps, "points"> {
  readonly lines: readonly string[];
  readonly onPoint: (at: number | null) => void;
}

/** Draws the lines. It is hidden from screen readers, which get the values from the caption. */
function Plot({ lines, points, onPoint }: PlotProps) {
  const container = useRef<HTMLDivElement>(null);
  const plot = useRef<UPlot | null>(null);
  const valuesOf = (line: string) => points.map(({ values }) => values[line] ?? null);
  const data: UPlot.AlignedData = [points.map(({ at }) => at), ...lines.map(valuesOf)];
  useEffect(() => {
    const parent = container.current;
    if (parent === null) return;
    const created = new UPlot(optionsFor(parent, { lines, onPoint }), data, parent);
    plot.current = created;
    const resized = new ResizeObserver(() => created.setSize(sizeOf(parent)));
    resized.observe(parent);
    return () => {
      resized.disconnect();
      created.destroy();
    };
  }, []);
  useEffect(() => plot.current?.setData(data), [points]);
  return <div ref={container} class="plot" aria-hidden="true" />;
}

const timeOf = (at: number): string => formatTimeOfDay(at * 1_000);

function textOf(value: number | null | undefined): string {
  return value === null || value === undefined ? "–" : formatRounded(value);
}

/** The width of a time label in pixels. Half of the last label overhangs the plot. */
const TIME_WIDTH = 52;

/** The style sheet determines a plot's size. */
const sizeOf = (parent: HTMLElement) => ({ width: parent.clientWidth, height: parent.clientHeight });

function optionsFor(parent: HTMLElement, { lines, onPoint }: Omit<PlotProps, "points">): UPlot.Options {
  // The colours come from the style sheet, in light and dark.
  const colourOf = (selector: string) => () => {
    const element = parent.parentElement?.querySelector(selector);
    return element ? getComputedStyle(element).color : "";
  };
  const grid = { stroke: () => getComputedStyle(parent).borderColor, width: 1 };
  const axis = { stroke: colourOf(".plot"), grid, ticks: { show: false }, font: "11px system-ui" };
  return {
    ...sizeOf(parent),
    legend: { show: false },
    padding: [8, TIME_WIDTH / 2, 0, 0],
    cursor: { y: false, drag: { x: false }, points: { size: 6 }, sync: { key: "rates" } },
    scales: {
      x: { range: ({ data: [times] }) => spanOf(times?.[0], times?.[times.length - 1]) },
      y: { range: (_, __, max) => [0, Math.max(1, max * 1.1)] },
    },
    axes: [
      { ...axis, size: 24, space: 80, values: (_, times) => times.map(timeOf) },
      { ...axis, size: 44, space: 30, values: (_, values) => values.map(shortOf) },
    ],
    series: [
      {},
      ...lines.map((_, at) => ({
        stroke: colourOf(`li:nth-child(${at + 1}) i`),
        width: 1.5,
        points: { show: false },
      })),
    ],
    hooks: { setCursor: [({ cursor }) => onPoint(cursor.idx ?? null)] },
  };
}

/** The time range of a plot, in seconds since the epoch. An empty plot has no `min` or `max`. */
function spanOf(min?: number, max?: number): [number, number] {
  const end = max ?? Date.now() / 1_000;
  return [Math.min(min ?? end, end - SHORTEST_S), end];
}

/** A short number for the scale: `1.5M`. */
const shortOf = (value: number): string => value.toLocaleString("en", { notation: "compact" });

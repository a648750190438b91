import { clientRegions } from "../bench/regions/cluster.ts";
import { type Handlers, invoiceTimes, longestInvoiceWait } from "./handlers.ts";
import type { Figures } from "./parts.ts";
import { faultTitles, longestWait, msText, outages, places, type Regions, waitText } from "./regions.ts";

export const themes = {
  light: { text: "#1f2328", quiet: "#59636e", bars: ["#0969da", "#afb8c1"] },
  dark: { text: "#f0f6fc", quiet: "#9198a1", bars: ["#4493f8", "#656c76"] },
} as const;

type Theme = (typeof themes)[keyof typeof themes];

export const CHART_TITLE =
  "The time of an append, the time from an order to its invoice, and the longest wait when a region is lost";

/** Each row has one bar for each name in the legend. */
interface Panel {
  readonly title: string;
  readonly legend: readonly string[];
  readonly rows: readonly {
    readonly label: string;
    readonly bars: readonly { readonly ms: number; readonly text: string }[];
  }[];
}

const width = 640;
const labelWidth = 210;
const barWidth = 355;
const barHeight = 15;
const rowHeight = 42;
const headHeight = 56;

/** The chart of a cluster of three nodes, as SVG. */
export function chart({ three, handlers }: Figures, theme: Theme): string {
  let top = 0;
  const drawn = [latencyPanel(three), invoicePanel(handlers), pausePanel(three, handlers)].map((panel) => {
    const group = `<g transform="translate(0 ${top})">\n${draw(panel, theme)}\n</g>`;
    top += headHeight + panel.rows.length * rowHeight + 10;
    return group;
  });
  const font = `font-family="system-ui, sans-serif" font-size="13" fill="${theme.text}"`;
  return [
    `<svg xmlns="http://www.w3.org/2000/svg" viewBox="0 0 ${width} ${top + 12}" ${font}>`,
    `<title>${CHART_TITLE}</title>`,
    ...drawn,
    `<text y="${top + 6}" font-size="12" fill="${theme.quiet}">Three nodes on one machine, with simulated distances. The best case: one log, and a light load.</text>`,
    "</svg>\n",
  ].join("\n");
}

const latencyPanel = ({ rows: { append = [] } }: Regions): Panel => ({
  title: `The time of an append, with the leader in ${places[0]}`,
  legend: ["Timberline", "the limit: the network alone"],
  rows: append.map(({ measured, limit }, at) => ({
    label: `from ${places[at]}`,
    bars: [measured, limit].map((ms) => ({ ms: ms ?? 0, text: msText(ms) })),
  })),
});

const invoicePanel = (handlers: Handlers): Panel => ({
  title: "From an order to its invoice, with the leader near the client",
  legend: ["Timberline", "the limit: the network alone"],
  rows: invoiceTimes(handlers).map(({ region, measured, limit }) => ({
    label: `in ${places[clientRegions.indexOf(region)]}`,
    bars: [measured, limit].map((ms) => ({ ms: ms ?? 0, text: msText(ms) })),
  })),
});

const pausePanel = (three: Regions, handlers: Handlers): Panel => ({
  title: "The longest wait when a region is lost",
  legend: ["for an invoice", "for a new request of any kind"],
  rows: outages.map((name) => ({
    label: faultTitles[name] ?? name,
    bars: [longestInvoiceWait(handlers, [name]), longestWait(three, [name], "new")].map((row) => ({
      ms: row?.measured ?? 0,
      text: waitText(row),
    })),
  })),
});

function draw({ title, legend, rows }: Panel, theme: Theme): string {
  const maxMs = Math.max(...rows.flatMap(({ bars }) => bars.map(({ ms }) => ms)));
  const bar = (nth: number, x: number, y: number, length: number, text: string): string =>
    `<rect x="${x}" y="${y}" width="${length}" height="${barHeight - 2}" rx="2" fill="${theme.bars[nth]}"/>
<text x="${x + length + 6}" y="${y + 11}" fill="${nth === 0 ? theme.text : theme.quiet}">${text}</text>`;
  const keys = legend.map((text, nth) => bar(nth, labelWidth + nth * 135, 28, barHeight - 2, text));
  const drawn = rows.flatMap(({ label, bars }, at) => {
    const y = headHeight + at * rowHeight;
    return [
      `<text x="${labelWidth - 10}" y="${y + 19}" text-anchor="end" font-size="14">${label}</text>`,
      ...bars.map(({ ms, text }, nth) =>
        bar(nth, labelWidth, y + nth * barHeight, Math.round((ms / maxMs) * barWidth), text),
      ),
    ];
  });
  return [`<text y="16" font-size="16" font-weight="600">${title}</text>`, ...keys, ...drawn].join("\n");
}

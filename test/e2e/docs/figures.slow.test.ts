import { readFileSync } from "node:fs";
import { expect, test } from "vitest";
import { keptFigures } from "../../../scripts/bench/figures.ts";
import { measuredText } from "../../../scripts/figures/conditions.ts";
import { filesOf, root } from "../../../scripts/figures/files.ts";
import { appendsText } from "../../../scripts/figures/incidents.ts";
import { longestWait, waitText } from "../../../scripts/figures/regions.ts";

test.for(filesOf(keptFigures()))("%s is as `npm run figures -- --saved` writes it", ([path, text]) => {
  expect(readFileSync(new URL(path, root), "utf8")).toBe(text);
});

test("figures of several runs name each commit, and a machine that was busy in any of them", () => {
  const idle = { commit: "aaa", wasChanged: false, date: "2026-01-01", machine: "a laptop", wasBusy: false };
  const busy = { ...idle, commit: "bbb", wasChanged: true, wasBusy: true };
  expect(measuredText("on disk", { conditions: idle }, { conditions: idle })).toBe(
    "Measured on one machine, on disk (2026-01-01, commit `aaa`, a laptop).",
  );
  expect(measuredText("on disk", { conditions: idle }, { conditions: busy })).toMatch(
    /busy.*`aaa`.*`bbb` with changes/,
  );
});

test("the figures of an incident hide neither the worse region nor a failure", () => {
  const run = (medianMs: number, failed = 0) => ({
    sent: 9,
    failed,
    times: { medianMs, p99Ms: 2 * medianMs },
  });
  expect(appendsText([run(170), run(90)])).toBe("90 to 170 ms (340)");
  expect(appendsText([run(90), run(90, 1)])).toBe("90 ms (180), **1 of 18 fail**");
  expect(appendsText([{ sent: 9, failed: 9, times: null }])).toBe("**all fail**");
});

test("a pause is the longest wait, and says if it had not ended", () => {
  const row = (part: string, measured: number) => ({
    what: `a hang: ${part}`,
    measured,
    limit: 0,
    holds: false,
  });
  const hang = [
    row("requests", 900),
    row("new isolate", 1_200),
    { ...row("open before", 5_000), isCutOff: true },
  ];
  const regions = { localMs: 0, rows: { hang } };
  expect(waitText(longestWait(regions, ["hang"], "new"))).toBe("1.2 s");
  expect(waitText(longestWait(regions, ["hang"], "open"))).toBe("over 5.0 s");
});

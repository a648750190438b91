/**
 * Marks the points at which the platform can stop our code and its libraries. V8 looks for a termination when
 * it enters a function, and in each round of a loop.
 */

import assert from "node:assert/strict";
import { parse } from "@babel/parser";
import { isCatchClause, isFunction, isLoop, isTryStatement, type Node, traverseFast } from "@babel/types";
import { build } from "esbuild";

/**
 * Bundles a module into the source of a function `(atPoint, require, Date)`. Each call starts the module
 * afresh, like a new isolate, and returns its exports. The code calls `atPoint` with each point's number.
 */
export async function withPoints(entryPoint: string): Promise<string> {
  const { outputFiles } = await build({
    entryPoints: [entryPoint],
    bundle: true,
    write: false,
    format: "cjs",
    conditions: ["workerd", "worker", "browser"],
    external: ["cloudflare:*"],
  });
  const body = marked(outputFiles[0]?.text ?? "");
  return `(atPoint, require, Date) => { "use strict"; const module = {};\n${body}\nreturn module.exports; }`;
}

function marked(source: string): string {
  const insertions = new Map<number, string>();
  const mark = ({ type, start, end }: Node): void => {
    const [from, until] = [start ?? 0, end ?? 0];
    const call = `atPoint(${from})`;
    if (type === "BlockStatement") return void insertions.set(from + 1, `${call};`);
    const [open, close] = type.endsWith("Statement") ? [`{${call};`, "}"] : [`(${call},`, ")"];
    insertions.set(from, (insertions.get(from) ?? "") + open);
    insertions.set(until, close + (insertions.get(until) ?? ""));
  };
  traverseFast(parse(source), (node) => {
    if (isFunction(node) || isLoop(node) || isCatchClause(node)) mark(node.body);
    if (isTryStatement(node) && node.finalizer) mark(node.finalizer);
  });
  const cuts = [0, ...insertions.keys()].sort((a, b) => a - b);
  return cuts.map((cut, at) => (insertions.get(cut) ?? "") + source.slice(cut, cuts[at + 1])).join("");
}

const stopped = new Error("stopped");

/**
 * Repeats `trial` with a fresh copy of a module, once for each point that the synchronous `work` passes. At
 * that point `work` ends, and runs no `catch` or `finally`.
 */
export async function atEachPoint<Module>(
  entryPoint: string,
  trial: (module: Module, stopIn: (work: () => void) => void) => void,
): Promise<void> {
  const start = new Function(`return ${await withPoints(entryPoint)}`)();
  for (let point = 0; ; point += 1) {
    let left = POINTS_MAX;
    let hasFinished = false;
    const atPoint = (): void => {
      if (left-- <= 0) throw stopped;
    };
    trial(start(atPoint, null, Date), (work) => {
      left = point;
      try {
        work();
        hasFinished = true;
      } catch (error) {
        if (error !== stopped) throw error;
      }
      left = POINTS_MAX;
    });
    assert(point > 0 || !hasFinished, "the work has no points");
    if (hasFinished) return;
  }
}

/** Ends a trial that a damaged structure has sent into an endless loop. */
const POINTS_MAX = 1_000_000;

/** Reads a `cloudflare.config.ts` without running it (decision 68). */
import { parse } from "@babel/parser";
import type { ImportDeclaration, Node, ObjectExpression } from "@babel/types";

export const CF_CONFIG = "cloudflare.config.ts";

/** Stands for a value that is only known once the file runs. */
export const computedAtRuntime = Symbol("computed");

/** The modules that export `defineConfig` and the builders. */
const configModules = ["cf/config", "@cloudflare/config", "@cloudflare/config/public"];

/** The syntax tree of a configuration. The constructor throws if the text is not TypeScript. */
export class ConfigSource {
  readonly text: string;
  readonly nodes: readonly Node[];
  readonly #imports: readonly ImportDeclaration[];

  constructor(text: string) {
    this.text = text;
    const { program } = parse(text, {
      sourceType: "module",
      plugins: ["typescript"],
      attachComment: false,
      createParenthesizedExpressions: true,
    });
    this.nodes = syntaxNodesIn(program);
    this.#imports = program.body.filter((node) => node.type === "ImportDeclaration");
  }

  textOf({ start, end }: Node): string {
    return this.text.slice(Number(start), Number(end));
  }

  /** Each Worker that the default export can lead to, usually one per mode. Null if any is computed. */
  workers(): readonly ObjectExpression[] | null {
    const exported = this.nodes.find((node) => node.type === "ExportDefaultDeclaration");
    if (exported === undefined) return null;
    const workers: Node[] = [];
    for (const config of this.#outcomesOf(exported.declaration)) {
      const members = this.membersOf(config);
      const worker = members?.get("worker");
      if (members === null || worker === computedAtRuntime) return null;
      if (worker !== undefined) workers.push(...this.#outcomesOf(worker));
    }
    return workers.every((node) => node.type === "ObjectExpression") ? workers : null;
  }

  /** The properties of an object literal. Null for anything else, or if not all of its keys are known. */
  membersOf(node: Node): ReadonlyMap<string, Node | typeof computedAtRuntime> | null {
    if (node.type !== "ObjectExpression") return null;
    const members = new Map<string, Node | typeof computedAtRuntime>();
    for (const member of node.properties) {
      if (member.type === "SpreadElement") {
        const keys = this.#keysOf(member.argument);
        if (keys === null) return null;
        for (const key of keys) members.set(key, computedAtRuntime);
      } else {
        if (member.computed) return null;
        members.set(keyText(member.key), member.type === "ObjectProperty" ? member.value : computedAtRuntime);
      }
    }
    return members;
  }

  /** An expression as plain data, in which any part may be computed. A Worker's module is its path. */
  dataOf(expression: Node | typeof computedAtRuntime | null): unknown {
    if (expression === computedAtRuntime || expression === null) return computedAtRuntime;
    const node = this.resolve(expression);
    switch (node.type) {
      case "StringLiteral":
      case "BooleanLiteral":
      case "NumericLiteral":
        return node.value;
      case "TemplateLiteral":
        return node.expressions.length === 0 ? node.quasis[0]?.value.cooked : computedAtRuntime;
      case "ArrayExpression":
        return node.elements.map((element) => this.dataOf(element));
      case "CallExpression":
        return this.#builtBy(node.callee, node.arguments[0]);
      case "Identifier":
        return this.#workerModuleOf(node.name) ?? computedAtRuntime;
    }
    const members = this.membersOf(node);
    if (members === null) return computedAtRuntime;
    return Object.fromEntries([...members].map(([key, value]) => [key, this.dataOf(value)]));
  }

  /** Looks through parentheses, type assertions, `defineConfig`, `defineWorker` and constants. */
  resolve(node: Node): Node {
    switch (node.type) {
      case "ParenthesizedExpression":
      case "TSAsExpression":
      case "TSSatisfiesExpression":
        return this.resolve(node.expression);
      case "CallExpression":
        return this.#isDefinition(node) && node.arguments[0] ? this.resolve(node.arguments[0]) : node;
      case "Identifier": {
        const value = this.#constant(node.name);
        return value === undefined ? node : this.resolve(value);
      }
      default:
        return node;
    }
  }

  /** The statements that import values from `cf/config`. */
  configImports(): readonly ImportDeclaration[] {
    return this.#imports.filter(
      (one) => configModules.includes(one.source.value) && one.importKind !== "type",
    );
  }

  /** What this file calls an export of `cf/config`, if it imports it under a name that nothing shadows. */
  localNameOf(name: string): string | undefined {
    for (const specifier of this.configImports().flatMap(({ specifiers }) => specifiers)) {
      if (this.#declarationsOf(specifier.local.name) > 0) continue;
      if (specifier.type === "ImportNamespaceSpecifier") return `${specifier.local.name}.${name}`;
      const isValue = specifier.type === "ImportSpecifier" && specifier.importKind !== "type";
      if (isValue && keyText(specifier.imported) === name) return specifier.local.name;
    }
    return undefined;
  }

  /** How often a variable of this name is declared or used, in any scope. */
  mentionsOf(name: string): number {
    return this.nodes.filter((node) => node.type === "Identifier" && node.name === name).length;
  }

  #declarationsOf(name: string): number {
    return this.nodes
      .flatMap((node): readonly Node[] => {
        if (node.type === "VariableDeclarator") return [node.id];
        return "params" in node ? node.params : [];
      })
      .flatMap((pattern) => syntaxNodesIn(pattern))
      .filter((node) => node.type === "Identifier" && node.name === name).length;
  }

  #constant(name: string): Node | undefined {
    if (this.#declarationsOf(name) !== 1) return undefined;
    for (const node of this.nodes) {
      if (node.type !== "VariableDeclaration" || node.kind !== "const") continue;
      const value = node.declarations.find(({ id }) => id.type === "Identifier" && id.name === name)?.init;
      if (!value) continue;
      if (value.type === "StringLiteral") return value;
      // Suppose that staging and production share one `env`. A binding added there names one Worker, so
      // staging would write to production's cluster. A second use may also change the object later.
      const isExported = this.nodes.some((one) => "declaration" in one && one.declaration === node);
      const isShared = this.mentionsOf(name) > 2 || (isExported && !this.#isDefinition(value));
      return isShared ? undefined : value;
    }
    return undefined;
  }

  #isDefinition(node: Node): boolean {
    if (node.type !== "CallExpression") return false;
    return ["defineConfig", "defineWorker"].some(
      (name) => this.localNameOf(name) === this.textOf(node.callee),
    );
  }

  /** The branches of a condition, or all that a function returns. */
  #outcomesOf(expression: Node): readonly Node[] {
    const node = this.resolve(expression);
    if (node.type === "ConditionalExpression")
      return [node.consequent, node.alternate].flatMap((branch) => this.#outcomesOf(branch));
    if (!isFunction(node)) return [node];
    if (node.body.type !== "BlockStatement") return this.#outcomesOf(node.body);
    return syntaxNodesIn(node.body, (inner) => !("params" in inner))
      .filter((inner) => inner.type === "ReturnStatement")
      .flatMap((statement) => this.#outcomesOf(statement.argument ?? statement));
  }

  /** The keys that a spread such as `...(isLocal && { A: 1 })` can add. Null if they are not known. */
  #keysOf(expression: Node): readonly string[] | null {
    const node = this.resolve(expression);
    if (node.type === "LogicalExpression" && node.operator === "&&") return this.#keysOf(node.right);
    const all = this.#outcomesOf(node).map((outcome) => this.membersOf(outcome));
    return all.every((one) => one !== null) ? all.flatMap((members) => [...members.keys()]) : null;
  }

  /** What a builder such as `bindings.text("a")` returns. */
  #builtBy(callee: Node, argument: Node | undefined): unknown {
    if (callee.type !== "MemberExpression" || callee.computed) return computedAtRuntime;
    const builders = [this.localNameOf("bindings"), this.localNameOf("exports")];
    if (!builders.includes(this.textOf(callee.object))) return computedAtRuntime;
    const type = keyText(callee.property).replaceAll(/[A-Z]/g, (letter) => `-${letter.toLowerCase()}`);
    const value = argument === undefined ? {} : this.dataOf(argument);
    if (type === "text" || type === "json") return { type, value };
    return value === computedAtRuntime ? computedAtRuntime : { type, ...Object(value) };
  }

  #workerModuleOf(name: string): string | undefined {
    const found = this.#imports.find(({ specifiers }) => specifiers.some(({ local }) => local.name === name));
    const isWorker = found?.attributes?.some(({ value }) => value.value === "cf-worker");
    return isWorker && this.#declarationsOf(name) === 0 ? found?.source.value : undefined;
  }
}

/** A node and all nodes below it, except the names of properties and exports: those are not variables. */
export function syntaxNodesIn(node: Node, shouldEnter = (_: Node) => true): readonly Node[] {
  if (!shouldEnter(node)) return [];
  const names = "computed" in node && node.computed ? [] : ["key", "property", "imported"];
  const children = Object.entries(node)
    .flatMap(([field, value]) => (names.includes(field) ? [] : value))
    .filter((child) => typeof child?.type === "string");
  return [node, ...children.flatMap((child) => syntaxNodesIn(child, shouldEnter))];
}

/** The name of a property, with or without quotes. */
export function keyText(key: Node): string {
  if (key.type === "Identifier") return key.name;
  return key.type === "StringLiteral" ? key.value : "";
}

const isFunction = (node: Node) =>
  node.type === "ArrowFunctionExpression" ||
  node.type === "FunctionExpression" ||
  node.type === "FunctionDeclaration";

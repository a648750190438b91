import { copyFileSync } from "node:fs";
import { join } from "node:path";
import { Client } from "@modelcontextprotocol/client";
import { StdioClientTransport } from "@modelcontextprotocol/client/stdio";
import { expect, onTestFinished, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { linkPackages } from "./packages.ts";

const cluster = useCluster({ nodes: 1 });

test("an assistant appends, lists and reads through the MCP server of examples/", async () => {
  const program = join(cluster.directory, "mcp.mts");
  linkPackages(cluster.directory);
  copyFileSync(join(import.meta.dirname, "../../../examples/mcp.ts"), program);
  const assistant = new Client({ name: "test", version: "1" });
  const env = { TIMBERLINE_URL: cluster.url };
  await assistant.connect(new StdioClientTransport({ command: process.execPath, args: [program], env }));
  onTestFinished(() => assistant.close());
  async function call(name: string, input: Record<string, unknown>): Promise<string> {
    const [result] = (await assistant.callTool({ name, arguments: input })).content;
    return result?.type === "text" ? result.text : "";
  }

  const note = { log: "notes/today", text: "first light", id: "note-1" };
  for (const duplicate of [false, true])
    expect(JSON.parse(await call("append_record", note))).toMatchObject({ start: 0, end: 1, duplicate });
  expect(await call("list_logs", { prefix: "notes/" })).toBe('["notes/today"]');
  expect(await call("read_log", { log: "notes/today" })).toContain('"data":"first light"');
  expect(await call("read_log", { log: "notes/never" })).toContain(
    "log-not-found: There is no log notes/never.",
  );
});

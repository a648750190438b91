/**
 * A Model Context Protocol server that lets an assistant list, read and append to logs. It needs the packages
 * `@modelcontextprotocol/server` and `zod`. Read about prompt injection in docs/guides/ai.md first.
 *
 *     node mcp.ts
 */
import { McpServer } from "@modelcontextprotocol/server";
import { serveStdio } from "@modelcontextprotocol/server/stdio";
import { Timberline } from "timberline/client";
import * as z from "zod";

const { TIMBERLINE_URL: url = "http://127.0.0.1:8787", TIMBERLINE_TOKEN: token } = process.env;
const client = new Timberline({ url, token });
const result = (value: unknown) => ({ content: [{ type: "text" as const, text: JSON.stringify(value) }] });

serveStdio(() => {
  const server = new McpServer({ name: "timberline", version: "1" });
  server.registerTool(
    "list_logs",
    {
      description: "Lists up to 100 logs whose names begin with a prefix.",
      inputSchema: z.object({ prefix: z.string() }),
    },
    async ({ prefix }) => {
      const names: string[] = [];
      for await (const { name } of client.logs({ prefix })) if (names.push(name) === 100) break;
      return result(names);
    },
  );
  server.registerTool(
    "read_log",
    {
      description: "Reads up to 50 records. To continue, pass the result's `next` as `from`.",
      inputSchema: z.object({ log: z.string(), from: z.int().min(0).optional() }),
    },
    async ({ log, from }) => result(await client.log(log).page({ from: from ?? "earliest", limit: 50 })),
  );
  server.registerTool(
    "append_record",
    {
      description: "Appends a text. Choose a new `id` for each text, and reuse it if you retry.",
      inputSchema: z.object({ log: z.string(), text: z.string(), id: z.string() }),
    },
    async ({ log, text, id }) => result(await client.log(log).append({ data: text }, { id })),
  );
  return server;
});

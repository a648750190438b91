import tab from "@bomb.sh/tab/commander";
import { Command } from "commander";
import { manifest } from "../local/manifest.ts";
import { addExample, addGlobalOptions, group } from "./command.ts";
import { append } from "./commands/append.ts";
import { backup, exportLog, importLog, restore } from "./commands/backups.ts";
import { bench, rehearse } from "./commands/bench.ts";
import { consumers } from "./commands/consumers.ts";
import { context } from "./commands/context.ts";
import { dev, init } from "./commands/dev.ts";
import { groups } from "./commands/groups.ts";
import { logs } from "./commands/logs.ts";
import { members, recover, transfer } from "./commands/members.ts";
import { read, tail } from "./commands/read.ts";
import { snapshot } from "./commands/snapshot.ts";
import { doctor, status } from "./commands/status.ts";
import { subscriptions } from "./commands/subscriptions.ts";
import { tenants, token } from "./commands/tenants.ts";
import { helpAdvice } from "./failure.ts";

// In the order of the help: a first use, then records and logs, then clusters.
const timberline = group("A replicated log on Cloudflare Durable Objects.", {
  init,
  dev,
  append,
  read,
  tail,
  export: exportLog,
  import: importLog,
  logs,
  snapshot,
  consumers,
  subscriptions,
  status,
  doctor,
  bench,
  rehearse,
  groups,
  members,
  transfer,
  recover,
  backup,
  restore,
  tenants,
  token,
  context,
});

/** The whole command line. */
export function makeProgram(): Command {
  // The commands inherit these settings, so they come first.
  const program = new Command("timberline")
    .version(manifest().version)
    .configureHelp({ showGlobalOptions: true })
    .showHelpAfterError(helpAdvice)
    .exitOverride()
    .hook("preAction", (_, command) => assertNamed(command));
  addGlobalOptions(program);
  timberline(program);
  // The completion for shells knows only the commands that were added before.
  tab(program, { completionCommandName: "completion" });
  for (const command of program.commands) if (command.name() === "completion") addExample(command, "bash");
  return program;
}

/** Refuses an empty argument. It usually comes from a shell variable that is not set. */
function assertNamed(command: Command): void {
  const empty = command.registeredArguments.find(({ required }, at) => required && command.args[at] === "");
  if (empty !== undefined) command.error(`error: the argument <${empty.name()}> is empty.`);
}

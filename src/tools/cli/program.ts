/** Assembles the `timberline` command from the definitions in `commands/`. */
import tab from "@bomb.sh/tab/commander";
import { Command } from "commander";
import { manifest } from "../local/manifest.ts";
import { addExample, addGlobalOptions } from "./command.ts";
import { append } from "./commands/append.ts";
import { backup, exportLog, importLog, restore } from "./commands/backups.ts";
import { bench, rehearse } from "./commands/bench.ts";
import { consumers } from "./commands/consumers.ts";
import { context } from "./commands/context.ts";
import { dev } from "./commands/dev.ts";
import { erase } from "./commands/erase.ts";
import { handlers } from "./commands/handlers.ts";
import { init } from "./commands/init.ts";
import { logs } from "./commands/logs.ts";
import { members, transfer } from "./commands/members.ts";
import { purge } from "./commands/purge.ts";
import { read, tail } from "./commands/read.ts";
import { shards } from "./commands/shards.ts";
import { snapshot } from "./commands/snapshot.ts";
import { doctor, status } from "./commands/status.ts";
import { tenants, token } from "./commands/tenants.ts";
import { HELP_ADVICE } from "./failure.ts";

/** All commands, grouped and ordered as in the help. */
const sections = {
  "Work with logs:": {
    append,
    read,
    tail,
    export: exportLog,
    import: importLog,
    logs,
    snapshot,
    handlers,
    consumers,
  },
  "Build:": { init, dev, token, bench, rehearse },
  "Operate:": {
    status,
    doctor,
    shards,
    members,
    transfer,
    backup,
    restore,
    erase,
    purge,
    tenants,
    context,
  },
};

export function makeProgram(): Command {
  // The commands inherit these settings, so they come first.
  const program = new Command("timberline")
    .description("A replicated log on Cloudflare Durable Objects.")
    .version(manifest().version)
    .configureHelp({ showGlobalOptions: true })
    .showHelpAfterError(HELP_ADVICE)
    .exitOverride()
    .hook("preAction", (_, command) => assertNamed(command));
  addGlobalOptions(program);
  for (const [heading, commands] of Object.entries(sections)) {
    program.commandsGroup(heading);
    for (const [name, define] of Object.entries(commands)) define(program.command(name));
  }
  program.commandsGroup("Help:").helpCommand(true);
  // Shell completion only covers the commands that exist at this point, so it is added last.
  tab(program, { completionCommandName: "completion" });
  for (const command of program.commands) if (command.name() === "completion") addExample(command, "bash");
  return program;
}

/** Refuses an empty argument. It usually comes from a shell variable that is not set. */
function assertNamed(command: Command): void {
  const empty = command.registeredArguments.find(({ required }, at) => required && command.args[at] === "");
  if (empty !== undefined) command.error(`error: the argument <${empty.name()}> is empty.`);
}

import type { Command } from "commander";
import { makeProgram } from "../../../src/tools/cli/program.ts";
import { table } from "../table.ts";

/**
 * Prints the options of all commands, or with the argument `commands` each command with its own. A program of
 * its own, because the command line has other types than the Worker.
 */

const program = makeProgram();
const help = program.createHelp();

console.log(
  process.argv[2] === "commands" ? leavesOf(program).map(section).join("\n\n") : optionTable(program),
);

/** The commands that do something. The others only group them. */
function leavesOf(command: Command): readonly Command[] {
  const below = help.visibleCommands(command).filter((one) => one.name() !== "help");
  return below.length === 0 ? [command] : below.flatMap(leavesOf);
}

function section(command: Command): string {
  const rows = command.registeredArguments
    .filter(({ description }) => description !== "")
    .map((argument) => [`\`${argument.name()}\``, help.argumentDescription(argument)]);
  return [
    `### ${nameOf(command)}`,
    help.commandDescription(command),
    `\`${nameOf(command)} ${command.usage()}\``,
    ...(rows.length === 0 ? [] : [table(["argument", ""], rows)]),
    ...(command.options.length === 0 ? [] : [optionTable(command)]),
  ].join("\n\n");
}

function nameOf(command: Command): string {
  return command.parent === null ? command.name() : `${nameOf(command.parent)} ${command.name()}`;
}

function optionTable({ options }: Command): string {
  return table(
    ["option", ""],
    options.map((option) => [`\`${option.flags}\``, help.optionDescription(option)]),
  );
}

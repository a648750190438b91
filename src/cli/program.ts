import tab from "@bomb.sh/tab/commander";
import { Command } from "commander";
import { manifest } from "../local/manifest.ts";
import { appendCommand } from "./commands/append.ts";
import { backupCommand, exportCommand, importCommand, restoreCommand } from "./commands/backups.ts";
import { benchCommand, rehearseCommand } from "./commands/bench.ts";
import { clustersCommand, contextCommand } from "./commands/clusters.ts";
import { consumersCommand } from "./commands/consumers.ts";
import { devCommand, initCommand } from "./commands/dev.ts";
import { logsCommand } from "./commands/logs.ts";
import { membersCommand, recoverCommand, transferCommand } from "./commands/members.ts";
import { readCommand, tailCommand } from "./commands/read.ts";
import { doctorCommand, statusCommand } from "./commands/status.ts";
import { subscriptionsCommand } from "./commands/subscriptions.ts";
import { tenantsCommand, tokenCommand } from "./commands/tenants.ts";
import { addGlobalOptions } from "./options.ts";

/** The whole command line. */
export function makeProgram(): Command {
  const program = new Command();
  // The commands inherit these settings, so they come first.
  program
    .name("timberline")
    .description("A replicated log on Cloudflare Durable Objects.")
    .version(manifest().version)
    .configureHelp({ showGlobalOptions: true })
    .showHelpAfterError("Add --help to see how it is used.")
    .exitOverride()
    .hook("preAction", (_, command) => assertNamed(command));
  addGlobalOptions(program);

  // In the order of the help: a first use, then records and logs, then clusters.
  initCommand(program);
  devCommand(program);
  appendCommand(program);
  readCommand(program);
  tailCommand(program);
  exportCommand(program);
  importCommand(program);
  logsCommand(program);
  consumersCommand(program);
  subscriptionsCommand(program);
  statusCommand(program);
  doctorCommand(program);
  benchCommand(program);
  rehearseCommand(program);
  clustersCommand(program);
  membersCommand(program);
  transferCommand(program);
  recoverCommand(program);
  backupCommand(program);
  restoreCommand(program);
  tenantsCommand(program);
  tokenCommand(program);
  contextCommand(program);
  completionCommand(program);
  addExamples(program);
  return program;
}

/** Refuses an empty argument. It usually comes from a shell variable that is not set. */
function assertNamed(command: Command): void {
  const empty = command.registeredArguments.find(({ required }, at) => required && command.args[at] === "");
  if (empty !== undefined) command.error(`error: the argument <${empty.name()}> is empty.`);
}

/** What the help of each command shows as an example, by the command's name. */
const examples: Readonly<Record<string, string>> = {
  init: "init my-log",
  dev: "dev --port 8788 --auth",
  append: "append orders orders.txt",
  read: "read orders --from -100",
  tail: "tail orders -f",
  export: "export orders -o orders.ndjson",
  import: "import orders-copy orders.ndjson",
  "logs ls": "logs ls orders/",
  "logs create": "logs create metrics --keep-for 7d",
  "logs describe": "logs describe orders",
  "logs fork": "logs fork orders orders-trial --until 100",
  "logs rm": "logs rm orders-trial",
  "logs trim": "logs trim orders 1000",
  "logs close": "logs close orders-2025",
  "logs fence": "logs fence orders writer-2 --expected writer-1",
  "consumers ls": "consumers ls orders",
  "consumers get": "consumers get orders billing",
  "consumers move": "consumers move orders billing 1000",
  "consumers rm": "consumers rm orders billing",
  "subscriptions ls": "subscriptions ls",
  "subscriptions get": "subscriptions get mailer",
  "subscriptions create":
    "subscriptions create mailer --pattern 'mail/*' --webhook https://mailer.example/hook",
  "subscriptions rm": "subscriptions rm mailer",
  status: "status --watch",
  doctor: "doctor --context prod",
  bench: "bench --context prod",
  rehearse: "rehearse --regions weur,eeur,enam",
  "clusters ls": "clusters ls",
  "clusters create": "clusters create eu weur eeur enam",
  "clusters rm": "clusters rm eu",
  "clusters undelete": "clusters undelete eu",
  "members add": "members add apac oc",
  "members remove": "members remove 4 5",
  "members replace": "members replace 2 eeur",
  transfer: "transfer 2",
  recover: "recover 1",
  backup: "backup monday.backup",
  restore: "restore monday.backup",
  "tenants ls": "tenants ls",
  "tenants get": "tenants get acme/",
  "tenants limit": "tenants limit acme/ --max-logs 100 --max-appends none",
  "token create": "token create read append --prefix orders/ --expires 30d",
  "token inspect": "token inspect --token-stdin < token.txt",
  "context add": "context add prod --url https://log.example --token-stdin < token.txt",
  "context use": "context use prod",
  "context ls": "context ls",
  "context rm": "context rm prod",
  completion: "completion bash",
};

/** Adds the examples to the help. `path` has the names of the parent commands. */
function addExamples(parent: Command, path = ""): void {
  for (const command of parent.commands) {
    const name = path + command.name();
    const example = examples[name];
    if (example !== undefined) command.addHelpText("after", `\nExample:\n  timberline ${example}`);
    addExamples(command, `${name} `);
  }
}

/** `timberline completion`: writes what a shell needs to complete commands. It knows only the commands that were added before. */
function completionCommand(program: Command): void {
  tab(program, { completionCommandName: "completion" });
}

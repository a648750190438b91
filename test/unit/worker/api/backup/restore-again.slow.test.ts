// The real `restore` and `import`, run again and again on simulated nodes. They promise:
//
// - A run restores logs that are absent, resumes an unfinished restore, and is refused otherwise.
// - No request of an earlier restore changes anything, whenever it arrives.

import fc from "fast-check";
import { afterEach, expect, test, vi } from "vitest";
import { pack, unpack } from "../../../../../src/base/packed.ts";
import { Timberline } from "../../../../../src/client/timberline.ts";
import type { RestoreCommand } from "../../../../../src/log/types.ts";
import { importFile } from "../../../../../src/tools/cli/backup/import-log.ts";
import { restoreBackup } from "../../../../../src/tools/cli/backup/restore.ts";
import { backedUp, clusterWith, dataOf, done, fileOf, nameIn } from "../../../../support/backup/files.ts";
import { age } from "../../../../support/node/forgetting.ts";
import { searchSize } from "../../../../support/suite/nightly.ts";

const ROOT = "http://localhost";
const RESTORE = "/v1/cluster/restore";
const [first, second] = [nameIn(0, "a"), nameIn(3, "b")];
const records = ["one", "two"];

afterEach(() => {
  vi.restoreAllMocks();
  vi.unstubAllEnvs();
});

/** A cluster, and the network between it and the command line. */
class Site {
  readonly api = clusterWith(2);
  readonly client = new Timberline({ url: ROOT, fetch: (url, init) => fetch(url, init) });
  /** The steps that the cluster has got. */
  sent: RestoreCommand[] = [];
  /** The connection breaks before this step. */
  breaksAt: (command: RestoreCommand) => boolean = () => false;

  constructor() {
    vi.stubEnv("TIMBERLINE_URL", ROOT);
    for (const stream of [process.stdout, process.stderr]) vi.spyOn(stream, "write").mockReturnValue(true);
    vi.spyOn(globalThis, "fetch").mockImplementation(async (url, init = {}) => {
      const path = String(url).slice(ROOT.length);
      if (path !== RESTORE) return this.api.request(init.method ?? "GET", path, init);
      for (const command of unpack(init.body as Uint8Array) as RestoreCommand[]) {
        if (this.breaksAt(command)) return new Response(null, { status: 400 });
        this.sent.push(command);
        const answer = await this.send(command);
        if (!answer.ok) return answer;
      }
      return new Response(null, { status: 204 });
    });
  }

  send(command: RestoreCommand): Promise<Response> {
    return this.api.request("POST", RESTORE, { body: new Uint8Array(pack([command])) });
  }

  async stateOf(name: string): Promise<State> {
    const { status, json } = await this.api.send("GET", `/v1/logs/${name}`);
    if (status === 404) return "absent";
    return json.restored.whole ? dataOf(this.api, name) : "incomplete";
  }
}

type State = "absent" | "incomplete" | readonly string[];

async function backupFile(): Promise<string> {
  const api = clusterWith(1);
  for (const name of [first, second])
    for (const data of records) await done(api.appendRecords(name, { data }));
  return backedUp(api);
}

const exportFile = async () => fileOf(Buffer.from(records.map((data) => `{"data":"${data}"}\n`).join("")));

const ways = {
  "one log": [[first], backupFile, (path) => restoreBackup(path, { log: first })],
  "a copy": [["copy"], backupFile, (path) => restoreBackup(path, { log: first, as: "copy" })],
  "a cluster": [[first, second], backupFile, (path) => restoreBackup(path, {})],
  "an import": [
    [first],
    exportFile,
    (path) => importFile(path, { name: first, format: "records", contentType: null }),
  ],
} satisfies Record<string, [string[], () => Promise<string>, (path: string) => Promise<void>]>;

/** What the promise says that the cluster has. Each method acts on both. */
class Model {
  readonly site = new Site();
  readonly logs = new Map<string, State>();
  readonly #run: () => Promise<void>;
  /** The logs that the present restore has finished. */
  readonly #finished = new Set<string>();
  readonly #oldSteps: RestoreCommand[] = [];

  constructor(names: readonly string[], run: () => Promise<void>) {
    for (const name of names) this.logs.set(name, "absent");
    this.#run = run;
  }

  /** Restores, but only until the last step of the log `name`. */
  async interrupt(name: string | null): Promise<void> {
    const states = [...this.logs.values()];
    this.site.breaksAt = (command) => command.name === name && command.step.kind === "finish";
    if (states.every((state) => state === "absent")) {
      this.#finished.clear();
      this.#oldSteps.push(...this.site.sent.splice(0));
    } else if (!states.includes("incomplete")) return expect(this.#run()).rejects.toThrow("already");

    let isBroken = false;
    for (const log of this.logs.keys()) {
      isBroken ||= log === name;
      if (!this.#finished.has(log)) this.logs.set(log, isBroken ? "incomplete" : records);
      if (!isBroken) this.#finished.add(log);
    }
    if (isBroken) await expect(this.#run()).rejects.toThrow("400");
    else if ([...this.logs.values()].includes("absent"))
      await expect(this.#run()).rejects.toThrow("did not come back");
    else await this.#run();
  }

  restore(): Promise<void> {
    return this.interrupt(null);
  }

  async append(name: string): Promise<void> {
    const state = this.logs.get(name);
    if (typeof state !== "object") return;
    await done(this.site.api.appendRecords(name, { data: "new" }));
    this.logs.set(name, [...state, "new"]);
  }

  async trim(name: string): Promise<void> {
    if (typeof this.logs.get(name) !== "object") return;
    const log = this.site.client.log(name);
    await log.trim((await log.describe()).tail);
    this.logs.set(name, []);
  }

  async delete(name: string): Promise<void> {
    if (this.logs.get(name) !== "absent") await this.site.client.log(name).delete();
    this.logs.set(name, "absent");
  }

  async eraseAll(): Promise<void> {
    for (const [log, state] of this.logs) {
      if (state !== "absent") await this.site.client.erase({ log });
      this.logs.set(log, "absent");
    }
  }

  /** The tombstones go. */
  waitAWeek(): void {
    age(this.site.api.cluster);
  }

  /** The present restore of a cluster may still begin the logs that it has not finished. */
  async repeatSteps(): Promise<void> {
    const over = this.site.sent.filter(({ name }) => this.logs.size === 1 || this.#finished.has(name));
    for (const command of [...this.#oldSteps, ...over]) await this.site.send(command);
  }
}

const kinds = [
  "restore",
  "interrupt",
  "append",
  "trim",
  "delete",
  "eraseAll",
  "waitAWeek",
  "repeatSteps",
] as const;
type Action = [kind: (typeof kinds)[number], log: number];
const example = (...all: Action[0][]): [Action[]] => [all.map((kind) => [kind, 1])];
const examples = [
  example("restore", "append", "trim", "restore", "eraseAll", "restore", "eraseAll"),
  example(
    "restore",
    "eraseAll",
    "interrupt",
    "eraseAll",
    "repeatSteps",
    "waitAWeek",
    "repeatSteps",
    "restore",
  ),
];

test.each(Object.entries(ways))("%s is restored, resumed or refused", async (_, [names, makeFile, run]) => {
  const path = await makeFile();
  const action = fc.tuple(fc.constantFrom("restore", "interrupt", ...kinds), fc.nat(1));
  await fc.assert(
    fc.asyncProperty(fc.array(action, { minLength: 5, maxLength: 12 }), async (actions) => {
      const model = new Model(names, () => run(path));
      for (const [kind, at] of [...actions, ["repeatSteps", 0] as const]) {
        await model[kind](names[at % names.length] ?? first);
        for (const [name, state] of model.logs) expect(await model.site.stateOf(name), kind).toEqual(state);
      }
    }),
    { examples, numRuns: searchSize({ usual: 10, nightly: 100 }), endOnFailure: true },
  );
});

test("the restore of one log can't make that of a cluster look finished", async () => {
  const path = await backupFile();
  const site = new Site();
  site.breaksAt = ({ name }) => name === second;
  await expect(restoreBackup(path, {})).rejects.toThrow("400");
  site.breaksAt = () => false;
  const refusal = await restoreBackup(path, { log: first }).catch(String);
  await restoreBackup(path, {});
  expect([await site.stateOf(first), await site.stateOf(second)]).toEqual([records, records]);
  expect(refusal).toContain("without --log");
});

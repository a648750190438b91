import { setTimeout } from "node:timers/promises";
import type { Random } from "../../../simulation/world/random.ts";
import { offsetOf } from "../../../support/apis/requests.ts";
import type { Scene } from "../world/scene.ts";
import { type FinalResponse, untilAnswered } from "./until-answered.ts";

const json = { "Content-Type": "application/json", Accept: "application/json" };
const pauseMsMax = 30;

/**
 * Uses a log alone, one request after the other, so that it knows what the log must show: it appends, trims,
 * forks, deletes and creates again, and reads. It repeats each request until it has an answer.
 */
export class Keeper {
  readonly #scene: Scene;
  readonly #random: Random;
  readonly #name: string;
  #url = "";
  /** All records that the log ever had, by sequence number. */
  readonly #records: string[] = [];
  #earliest = 0;
  #producerSeq = 0;
  #forks = 0;

  constructor(scene: Scene) {
    this.#scene = scene;
    this.#random = scene.randomOf("keeper");
    // Not in the pattern of the handler.
    this.#name = `keeper${scene.plan.seed}`;
  }

  async run(): Promise<void> {
    this.#url = (await this.#scene.lineOf("keeper")).url;
    await this.#ask("PUT", this.#name, [200, 201]);
    while (!this.#scene.over.aborted) {
      await setTimeout(this.#random.between(0, this.#scene.plan.keeperThinkMsMax ?? pauseMsMax));
      await this.#random.pick(this.#steps)();
    }
  }

  readonly #append = async (): Promise<void> => {
    const text = `${this.#name}.${this.#records.length}`;
    const producer = {
      "Producer-Id": "keeper",
      "Producer-Epoch": "0",
      "Producer-Seq": `${this.#producerSeq}`,
    };
    const body = JSON.stringify({ records: [{ data: text }] });
    const answer = await this.#ask("POST", `${this.#name}/records`, [200], body, producer);
    if (answer === null) return;
    this.#expect("an append", this.#records.length, (JSON.parse(answer.text) as { start: number }).start);
    this.#records.push(text);
    this.#producerSeq += 1;
  };

  readonly #read = async (): Promise<void> => {
    const from = this.#random.between(0, this.#records.length);
    await this.#readFrom(this.#name, from, this.#earliest, this.#records);
  };

  readonly #trim = async (): Promise<void> => {
    const before = this.#random.between(0, this.#records.length);
    const answer = await this.#ask("POST", `${this.#name}/trim`, [200], JSON.stringify({ before }));
    if (answer !== null) this.#earliest = Math.max(this.#earliest, before);
  };

  /** A fork shows its source's records, also after they are trimmed there, until it is deleted. */
  readonly #fork = async (): Promise<void> => {
    const fork = `${this.#name}-fork${this.#forks++}`;
    const at = this.#random.between(this.#earliest, this.#records.length);
    const [earliest, records] = [this.#earliest, this.#records.slice(0, at)];
    // The API of Durable Streams makes forks; both APIs show them.
    const headers = { "Stream-Forked-From": `/v1/stream/${this.#name}`, "Stream-Fork-Offset": offsetOf(at) };
    const url = new URL(`/v1/stream/${fork}`, this.#url);
    const made = await untilAnswered(this.#scene, url, { method: "PUT", headers });
    if (made === null) return;
    if (made.status > 201)
      this.#scene.faults.push(`a fork at ${at} was answered: ${made.status} ${made.text}`);
    await this.#trim();
    await this.#readFrom(fork, this.#random.between(0, at), earliest, records);
    await this.#ask("DELETE", fork, [204, 404]);
  };

  /** A new incarnation of a log continues its sequence numbers, and has none of its records. */
  readonly #beginAgain = async (): Promise<void> => {
    if ((await this.#ask("DELETE", this.#name, [204, 404])) === null) return;
    if ((await this.#ask("PUT", this.#name, [200, 201])) === null) return;
    this.#earliest = this.#records.length;
    this.#producerSeq = 0;
  };

  readonly #steps = [
    ...Array.from({ length: 6 }, () => this.#append),
    ...[this.#read, this.#read, this.#read, this.#trim, this.#fork, this.#beginAgain],
  ];

  async #readFrom(log: string, from: number, earliest: number, records: readonly string[]): Promise<void> {
    const isTrimmed = from < earliest;
    const answer = await this.#ask("GET", `${log}/records?from=${from}`, [isTrimmed ? 410 : 200]);
    if (answer === null || isTrimmed) return;
    const page = JSON.parse(answer.text) as { records: { data: string }[]; tail: number };
    this.#expect(`the tail of ${log}`, records.length, page.tail);
    const texts = page.records.map(({ data }) => data);
    this.#expect(`${log} from ${from} on`, records.slice(from).join(), texts.join());
  }

  async #ask(
    method: string,
    path: string,
    statuses: readonly number[],
    body?: string,
    headers: Readonly<Record<string, string>> = {},
  ): Promise<FinalResponse | null> {
    const url = new URL(`/v1/logs/${path}`, this.#url);
    const init = { method, headers: { ...json, ...headers }, ...(body !== undefined && { body }) };
    const answer = await untilAnswered(this.#scene, url, init);
    if (answer === null) return null;
    this.#scene.say(() => `${method} ${path}: ${answer.status}`);
    if (statuses.includes(answer.status)) return answer;
    this.#scene.faults.push(`${method} ${path} was answered: ${answer.status} ${answer.text.slice(0, 200)}`);
    return null;
  }

  #expect(what: string, right: number | string, shown: number | string): void {
    if (shown !== right)
      this.#scene.faults.push(
        `${what} is ${String(shown).slice(0, 100)}, not ${String(right).slice(0, 100)}`,
      );
  }
}

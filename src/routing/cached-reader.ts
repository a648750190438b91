import type { Context } from "hono";
import { STRANGERS } from "../http/auth/strangers.ts";
import { within } from "../http/body.ts";
import type { AppEnv } from "../http/env.ts";
import type { ProblemOutput } from "../http/openapi.ts";
import { Problem } from "../http/problem.ts";
import type { ProblemName } from "../http/problem-table.ts";
import { clusterNameFrom } from "../http/scope.ts";
import { unpack } from "../log/packed.ts";
import type { Page, PageStart } from "../transport/protocol.ts";
import { answerWish, cacheOf, freshS, type KeptPage, requestOf, type Wish } from "./page-cache.ts";
import { assertWithin, type FoundPage, mayGrow, type OpenBell, type Pages } from "./page-reader.ts";
import type { Api } from "./visit.ts";

type Options = Pick<Wish, "limit" | "max_bytes" | "until"> & { readonly timeout_ms: number };

/** The most calls of one request to the cache. Cloudflare allows a request 32 Worker invocations. */
const callsMax = 28;

/** Waits end at a multiple of one of these times, ms. So the readers of a log ask for the same URL, and the cache joins them. */
const windowsMs = [16_000, 8_000, 4_000, 2_000, 1_000];

/** The problems that would tell a stranger which names exist. */
const absences: readonly ProblemName[] = ["log-not-found", "log-gone"];

/** Reads pages of one log through the cache, for one request whose token is checked. Without a cache it reads the same way. */
export class CachedReader implements Pages {
  readonly #c: Context<AppEnv>;
  readonly #api: Api;
  readonly #openBell: OpenBell;
  readonly #options: Options;
  readonly #subject: Pick<Wish, "cluster" | "log" | "tenant">;
  #calls = 0;
  /** The log's first record, if a read has found earlier ones trimmed. */
  #earliest: number | undefined;

  constructor(c: Context<AppEnv>, api: Api, log: string, options: Options, openBell: OpenBell) {
    this.#c = c;
    this.#api = api;
    this.#openBell = openBell;
    this.#options = options;
    this.#subject = { cluster: clusterNameFrom(c.env), log, tenant: c.get("tenant") ?? "" };
  }

  /** As `PageReader.page`, but the page may be `FRESH_S` old, and the wait may end early. */
  async page(from: PageStart, waitMs: number): Promise<FoundPage> {
    const { world } = this.#api;
    const { limit, max_bytes, until = Infinity } = this.#options;
    const latest = world.now() + waitMs;
    // A window is shorter than the wait, so a reader that asks again at once gets the next window, even if clocks differ.
    const windowMs = windowsMs.find((ms) => ms <= 0.8 * waitMs);
    const endsAt = from.at === "snapshot" ? undefined : windowMs && latest - (latest % windowMs);
    // Readers of a growing log each have another `until`. It stays out of the key where it changes nothing.
    const isFar = until === Infinity || (from.at === "seq" && from.seq + limit < until);
    const wish = { ...this.#subject, from, until: isFar ? undefined : until, limit, max_bytes, endsAt };
    const { page, index } = await this.#read(wish);
    // A reader that gets an empty page too early would ask for it again and again, until the cache drops it.
    const restMs = Math.min((endsAt ?? latest) - world.now(), freshS(page) * 1_000);
    if (restMs > 0 && from.at !== "snapshot" && mayGrow(page, until)) await world.sleep(restMs);
    // The index would tell a stranger how busy the other logs are.
    return { page, index: this.#subject.tenant === STRANGERS ? 0 : index };
  }

  /** Throws as `page`, and `too-many-requests` once the request has used up its calls. An event stream then ends. */
  async follow(seq: number, waitMs: number): Promise<Page> {
    if (this.#calls >= callsMax)
      throw new Problem("too-many-requests", "The request can read no more pages.");
    return (await this.page({ at: "seq", seq }, waitMs)).page;
  }

  close(): void {}

  /** A reader that a trim has passed asks for the snapshot next. A page from before that trim would not help it. */
  async #read(wish: Wish): Promise<FoundPage> {
    try {
      const kept = await this.#fetch({ ...wish, afterTrim: this.#earliest });
      return kept.isSettled ? await this.#confirmed(kept, wish) : kept;
    } catch (error) {
      if (error instanceof Problem && error.kind === "trimmed")
        this.#earliest = Number(error.options.members?.earliest);
      throw error;
    }
  }

  /** Compares a settled page with the log's head: the empty page at its tail, which is kept only briefly. */
  async #confirmed(first: KeptPage, wish: Wish): Promise<FoundPage> {
    const head = await this.#fetch({ ...this.#subject, from: { at: "tail" }, limit: 1, max_bytes: 1 });
    const kept = first.life === head.life ? first : await this.#fetch({ ...wish, life: head.life });
    // A page that was read after the head needs no proof.
    if (kept.life !== head.life || kept.index >= head.index) return kept;
    assertWithin(wish.from, head.page, wish.log);
    const { from, next, complete, batches } = kept.page;
    return { page: { ...head.page, from, next, complete, batches }, index: head.index };
  }

  /** Throws the problems of a read. A stranger gets the refusal of its token for each log that is not public. */
  async #fetch(wish: Wish): Promise<KeptPage> {
    this.#calls += 1;
    const silence = (cause?: unknown) => new Problem("unavailable", "The cache did not answer.", { cause });
    const timeoutMs = this.#options.timeout_ms + Math.max(0, (wish.endsAt ?? 0) - this.#api.world.now());
    const answer = await within(timeoutMs, this.#call(wish), silence).catch((cause: unknown) => {
      throw silence(cause);
    });
    if (!(answer instanceof Problem)) return answer;
    throw (absences.includes(answer.kind) && this.#c.get("refusal")) || answer;
  }

  async #call(wish: Wish): Promise<KeptPage | Problem> {
    const request = requestOf(wish);
    const response = await (cacheOf(this.#c)?.fetch(request) ??
      answerWish(request, this.#c.env, this.#api, this.#openBell));
    if (response.ok) return unpack(await response.bytes())[0] as KeptPage;
    const { type, detail, title: _, status: __, ...members } = await response.json<ProblemOutput>();
    return new Problem(type.slice(type.lastIndexOf("/") + 1) as ProblemName, detail, { members });
  }
}

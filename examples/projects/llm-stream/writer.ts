import { DurableObject } from "cloudflare:workers";
import { client } from "timberline";
import { Answers } from "timberline/ai";
import { answerTo, type ModelEnv } from "./model.ts";

/** Writes the answers of one chat. A Worker would end 30 s after the page has gone, but an object goes on. */
export class Writer extends DurableObject<ModelEnv> {
  readonly #answers = new Answers(client, { waitUntil: (work) => this.ctx.waitUntil(work) });

  /** Returns false if the answer has not begun, for example because another one is running. */
  async begin(chat: string, question: string): Promise<boolean> {
    const { ok } = await this.#answers.start(chat, (signal) => answerTo(question, this.env, signal));
    return ok;
  }
}

import { scenarios } from "../../../support/client/scenarios/scenarios.ts";

/** Runs one scenario in workerd. The answer is the error, or empty. */
export default {
  async fetch(request: Request): Promise<Response> {
    const { name, setting } = await request.json();
    try {
      await scenarios[name]?.(setting);
      return new Response("passed");
    } catch (error) {
      return new Response(String(error instanceof Error ? error.stack : error));
    }
  },
};

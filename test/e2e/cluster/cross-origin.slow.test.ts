import { request } from "undici";
import { describe, expect, test } from "vitest";
import { useCluster } from "../../support/cluster/local-cluster.ts";
import { Socket } from "../../support/cluster/sockets.ts";

const others = "https://other.example";

describe("a local cluster without a secret", () => {
  const cluster = useCluster();

  test.each([{ Origin: others }, { Host: "evil.example" }])(
    "keeps to its own machine: %j",
    async (headers) => {
      const url = new URL("/v1/logs/a", cluster.url);
      const { statusCode, body } = await request(url, { method: "PUT", headers });
      expect([statusCode, await body.json()]).toMatchObject([403, { type: "/problems/forbidden" }]);
      const found = await request(url);
      expect(found.statusCode).toBe(404);
      await found.body.dump();
    },
  );

  test("opens no socket for pages from elsewhere", async () => {
    const foreign = new Socket(cluster.url, "/v1/sessions", { Origin: others });
    expect(await foreign.untilClosed()).toMatchObject({ code: 1006 });
    const neighbour = new Socket(cluster.url, "/v1/sessions", { Origin: "http://localhost:5173" });
    expect(await neighbour.until("welcome")).toHaveProperty("readers_max");
    neighbour.close();
  });
});

import { client, handle } from "timberline";

export { TimberlineNode, TimberlineRunner } from "timberline";

handle("copier", { logs: "orders" }, ({ json }, { emit }) => emit("copies", { json }));

/** Uses each part of the client. */
async function useClient() {
  const [orders, copies] = [client.log("orders"), client.log("copies")];
  await copies.create();
  await orders.append({ json: 1 });
  const producer = orders.producer();
  await producer.append({ json: 2 });
  await producer.close();
  const copied = [];
  for await (const { json } of copies.tail({ from: 0 })) if (copied.push(json) === 2) break;
  await orders.saveSnapshot(1, { json: "state" });
  await orders.consumer("mailer").move(1);
  await client.handler("copier").pause();
  const cluster = client.cluster();
  return {
    copied,
    snapshot: (await orders.snapshot()).json,
    handler: (await client.handler("copier").get()).status,
    letters: await Array.fromAsync(client.handler("copier").deadLetters()),
    nodes: (await cluster.status()).members.length,
    limit: (await cluster.limit("a/", { logs: 5 })).logs,
    metrics: await cluster.metrics(),
  };
}

export default { fetch: async () => Response.json(await useClient()) };

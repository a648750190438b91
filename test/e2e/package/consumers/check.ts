// A test of another project, in Node.
import { Timberline } from "timberline/client";
import { startTimberline } from "timberline/testing";

export async function check(): Promise<void> {
  const cluster = await startTimberline({ nodes: 1 });
  await new Timberline({ url: cluster.url }).log("a").create();
  const crashed: number = await cluster.crash();
  await cluster.stop();
  console.log(crashed);
}

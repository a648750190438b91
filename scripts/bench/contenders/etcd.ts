import { join } from "node:path";
import { setTimeout } from "node:timers/promises";
import getPort from "get-port";
import { fetchUntilOk } from "../../../src/tools/local/requests.ts";
import type { Contender, Server } from "../contender.ts";
import { RECORD, singleAppends } from "../works.ts";
import { startProgram } from "./program.ts";

const POLL_MS = 5;

const base64 = (text: string): string => Buffer.from(text).toString("base64");
const KEY = base64("bench");
const request = (path: string, body: object) =>
  ({ method: "POST", path, body: JSON.stringify(body), contentType: "application/json" }) as const;

const put = request("/v3/kv/put", { key: KEY, value: base64(RECORD) });

/** Three members. An append is a new revision of a key. Its gateway translates HTTP to gRPC. */
export const etcd: Contender = {
  program: { command: "etcd", package: "etcd-server" },
  start: startEtcd,
  works: singleAppends(put),
};

interface Member {
  readonly url: string;
  readonly parameters: readonly string[];
}

async function startEtcd(data: string): Promise<Server> {
  const members = await membersIn(data);
  const programs = members.map(({ parameters }) => startProgram("etcd", parameters));
  return {
    url: (await leaderOf(members)).url,
    pids: () => programs.map(({ pid }) => pid),
    async stop() {
      await Promise.all(programs.map((program) => program.end("SIGKILL")));
    },
  };
}

async function membersIn(data: string): Promise<readonly Member[]> {
  const local = (port: number): string => `http://127.0.0.1:${port}`;
  const addresses = [];
  for (const name of ["a", "b", "c"])
    addresses.push({ name, client: local(await getPort()), peer: local(await getPort()) });
  const cluster = addresses.map(({ name, peer }) => `${name}=${peer}`).join(",");
  return addresses.map(({ name, client, peer }) => ({
    url: client,
    parameters: [
      ["--name", name],
      ["--data-dir", join(data, name)],
      ["--log-level", "error"],
      ["--listen-client-urls", client],
      ["--advertise-client-urls", client],
      ["--listen-peer-urls", peer],
      ["--initial-advertise-peer-urls", peer],
      ["--initial-cluster", cluster],
    ].flat(),
  }));
}

/** Waits until one of these members leads. */
async function leaderOf(members: readonly Member[]): Promise<Member> {
  const { path, ...init } = request("/v3/maintenance/status", {});
  for (;;) {
    for (const member of members) {
      const { header, leader } = await fetchUntilOk<{ header: { member_id: string }; leader?: string }>(
        new URL(path, member.url),
        init,
      );
      if (leader === header.member_id) return member;
    }
    await setTimeout(POLL_MS);
  }
}

// Machines and a stand-in for a Worker on a virtual clock, with a count of the calls between them.
import assert from "node:assert/strict";
import { encodeMessage, PING_TEXT, PONG_TEXT } from "../../../src/agent/pool/spoke-messages.ts";
import { createAgent } from "../../../src/index.ts";
import type { Platform } from "../../../src/platform.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import { testConfig } from "../../support/agent.ts";
import { releasedMaker } from "../../system/upgrades/released.ts";

const EDGE = "https://edge.example";
const MACHINES = "https://machines.example";
const DEV = testConfig({ flags: ["-dev"] });
/** What a URL in `retry_join` sets. */
const SPOKE = {
  gossipWan: null,
  hub: EDGE,
  disableCoordinates: true,
  timings: { ...DEV.timings, antiEntropyIntervalMs: 900_000 },
};
const DAY_MS = 86_400_000;

/** Admits a spoke, and answers its pings. */
const webSocket: Platform["webSocket"] = (_url, _headers, listener) => {
  queueMicrotask(() => listener.opened());
  const welcome = encodeMessage({ type: "welcome", members: [] });
  return {
    send: (text) => queueMicrotask(() => listener.message(text === PING_TEXT ? PONG_TEXT : welcome)),
    close() {},
  };
};

/** Runs 0.8.0 in these datacenters. */
export async function releasedIn(...datacenters: string[]): Promise<ClusterOptions> {
  const old = await releasedMaker();
  return { makerOf: ({ datacenter }) => (datacenters.includes(datacenter) ? old : createAgent) };
}

interface BilledLink {
  cluster: Cluster;
  servers: Node[];
  edge: Node;
  watch(node: Node, path: string): { status: number; text: string; replies: number };
  untilIdle(...watches: { replies: number }[]): Promise<void>;
  callsADay(agents: readonly Node[], datacenter: string, minutes: number): Promise<number>;
  calls(): number;
}

export async function billedLink({
  size = 1,
  sleeps = true,
  ...options
}: ClusterOptions & { size?: number; sleeps?: boolean } = {}): Promise<BilledLink> {
  let calls = 0;
  const cluster: Cluster = new Cluster({
    ...options,
    // With the timings of -dev, a virtual hour takes minutes.
    raft: { heartbeatTimeoutMs: 5000, electionTimeoutMs: 5000, leaderLeaseTimeoutMs: 2500 },
    configOf: ({ kind, datacenter, host }) => {
      if (kind === "spoke") return SPOKE;
      const other =
        datacenter === "edge" ? { name: "dc1", address: MACHINES } : { name: "edge", address: EDGE, sleeps };
      const gossipLan = { ...DEV.gossipLan, advertiseAddress: host, gossipIntervalMs: 1000, probeIntervalMs: 5000 };
      return { gossipLan, gossipWan: null, remoteDatacenters: [{ ...other, token: "" }] };
    },
    platformOf: (node) => ({
      ...(node.datacenter === "edge" && (node.kind === "server" ? { alarmAt() {} } : { webSocket })),
      fetch(request) {
        calls += 1;
        return cluster.fetch(node, request);
      },
    }),
  });
  await cluster.start("dc1", size);
  await cluster.start("edge", 1);
  const servers = cluster.serversOf("dc1");
  const edge = cluster.serversOf("edge")[0]!;
  cluster.gateways.set(EDGE, edge).set(MACHINES, servers[0]!);
  await cluster.untilLeaders();
  // The first calls came before the gateways were there.
  const isLinked = (node: Node) => !node.running!.agent.serverRole.wan.router.isSilent(node === edge ? "dc1" : "edge");
  await cluster.until(() => cluster.servers.every(isLinked), "the link", 60_000);

  /** Follows a path as the client does, with waits of about a minute, until it gets an error. */
  function watch(node: Node, path: string) {
    const seen = { status: 0, text: "", replies: 0 };
    const follow = async () => {
      for (let index: string | null = "0"; index !== null && seen.status !== 403 && seen.status < 500;) {
        const reply = await node.fetch(
          "GET",
          `/v1/${path}&index=${index}&wait=${54_000 + cluster.random.below(12_000)}ms`,
        );
        Object.assign(seen, { status: reply.status, text: reply.text, replies: seen.replies + 1 });
        index = reply.header("X-Consul-Index");
      }
    };
    follow().catch(() => {});
    return seen;
  }

  const untilIdle = (...watches: { replies: number }[]) =>
    cluster.until(() => watches.every(({ replies }) => replies >= 3), "the watches are renewed", 300_000);

  /** Spreads watches of fifty services over the agents, and extrapolates from `minutes`. */
  async function callsADay(agents: readonly Node[], datacenter: string, minutes: number) {
    const watches: ReturnType<typeof watch>[] = [];
    for (let at = 0; at < 50; at += 1) {
      const body = JSON.stringify({ Node: "n", Address: "10.9.9.9", Service: { Service: `s${at}` } });
      await cluster.run(cluster.leaderOf(datacenter)!.fetch("PUT", "/v1/catalog/register", body));
      watches.push(watch(agents[at % agents.length]!, `health/service/s${at}?dc=${datacenter}`));
      await cluster.advance(170);
    }
    await untilIdle(...watches);
    // A client agent moves among the servers, and each has to find the watches idle once.
    if (agents[0]!.kind === "client") await cluster.advance(20 * 60_000);
    calls = 0;
    await cluster.advance(minutes * 60_000);
    assert.ok(watches.every(({ status, text }, at) => status === 200 && text.includes(`"s${at}"`)));
    return Math.round((calls * DAY_MS) / (minutes * 60_000));
  }

  return { cluster, servers, edge, watch, untilIdle, callsADay, calls: () => calls };
}

/** The agents that are asked, and the datacenter that they are asked about. */
export const WAYS: Record<string, (link: BilledLink) => Promise<[Node[], string]>> = {
  "three servers": async ({ servers }) => [servers, "edge"],
  "a client agent of three servers": async ({ cluster }) => [[await cluster.join("client", "dc1")], "edge"],
  "a client agent of the Worker": async ({ cluster }) => [[await cluster.join("spoke", "edge")], "edge"],
  "the Worker": async ({ edge }) => [[edge], "dc1"],
};

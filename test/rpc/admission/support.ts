// A client agent whose server has little CPU time, on the virtual clock.
import type { TestContext } from "node:test";
import { decode } from "../../../src/codec/value.ts";
import { decodeRequest } from "../../../src/rpc/wire/envelope.ts";
import { CLIENT_BATCH, FORWARD_PATH, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { readReply, type TestBody, TestRequest } from "../../support/agent.ts";

export const LARGE = new Uint8Array(250_000);

/** The server takes `requestMs` for each forwarded request, one after another, and 100 ms more for a large value. */
export async function slowServer(t: TestContext, requestMs: number, memoryBytes?: number) {
  const cluster = await Cluster.start(1, {
    platformOf: ({ kind }) => (kind === "client" ? { memoryBytes } : {}),
  });
  t.after(() => cluster.stop());
  const server = await cluster.untilLeader();
  const client = await cluster.join("client");
  await cluster.run(client.fetch("PUT", "/v1/kv/key", "first"));
  await cluster.advance(3000);
  const carry = cluster.carry.bind(cluster);
  let freeAtMs = 0;
  cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
    if (path === FORWARD_PATH) {
      const { name, args } = decode(decodeRequest(bytes).body, { views: true }) as WireRequest;
      const requests = name === CLIENT_BATCH ? (args as unknown[]).length : 1;
      freeAtMs =
        Math.max(freeAtMs, cluster.nowMs) + requests * requestMs + 100 * Math.floor(bytes.length / LARGE.length);
      await new Promise<void>((resolve) => cluster.at(freeAtMs, resolve));
    }
    return carry(sender, address, path, bytes, timeoutMs);
  };
  return { cluster, server, client };
}

/** Starts a request whose client can leave. */
export function ask(node: Node, method: string, target: string, body?: TestBody) {
  const request = new TestRequest(method, target, body, {});
  return { request, reply: readReply(node.running!, request) };
}

/** Resolves to whether the service was found. */
export async function lookUp(node: Node, name = "consul.service.consul"): Promise<boolean> {
  const labels = name.split(".").map((label) => String.fromCharCode(label.length) + label);
  const query = Buffer.from(`\0\0\x01\0\0\x01\0\0\0\0\0\0${labels.join("")}\0\0\x01\0\x01`, "latin1");
  return ((await node.running!.dns(query, "udp", "127.0.0.1"))?.[7] ?? 0) > 0;
}

/** A request whose client gives up after five seconds. */
export async function impatient(cluster: Cluster, ...asked: Parameters<typeof ask>): Promise<boolean> {
  const { request, reply } = ask(...asked);
  cluster.at(cluster.nowMs + 5000, () => request.leave());
  return (await reply).status === 200;
}

/** Schedules calls at a steady pace. The result counts those that succeed within five seconds, in the second half. */
export function storm(cluster: Cluster, perSecond: number, seconds: number, call: () => Promise<boolean>) {
  const fromMs = cluster.nowMs;
  const result = { goodPerSecond: 0 };
  for (let atMs = 0; atMs < 1000 * seconds; atMs += 1000 / perSecond)
    cluster.at(fromMs + atMs, async () => {
      const isGood = await call();
      const endMs = cluster.nowMs - fromMs;
      if (isGood && endMs - atMs < 5000 && endMs > 500 * seconds && endMs <= 1000 * seconds)
        result.goodPerSecond += 2 / seconds;
    });
  return result;
}

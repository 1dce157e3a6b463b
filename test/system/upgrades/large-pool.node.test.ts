// Agents of 0.8.0 stay in a pool that is large enough for digests.
import assert from "node:assert/strict";
import { test } from "node:test";
import { openAnswer, openRequest, requestHead } from "../../../src/agent/pool/datacenter-label.ts";
import { LAN_PATH } from "../../../src/agent/pool/lan-pool.ts";
import { decodeAnswer, decodeRequest, encodeRequest } from "../../../src/codec/gossip-message.ts";
import type { Update } from "../../../src/gossip/types.ts";
import { createAgent } from "../../../src/index.ts";
import { concat } from "../../../src/util/bytes.ts";
import { recordOf } from "../../gossip/transcript.ts";
import { Cluster, type Node } from "../../server/cluster.ts";
import { releasedMaker } from "./released.ts";

const SCOPE = { kind: "lan", datacenter: "dc1" } as const;

test("in a large gossip pool, agents of this version and of 0.8.0 sync digests with each other", async () => {
  const released = await releasedMaker();
  const isOld = (name: string): boolean => name === "c3" || name === "c4";
  const cluster = await Cluster.start(1, { makerOf: ({ name }) => (isOld(name) ? released : createAgent) });
  try {
    for (let count = 0; count < 3; count += 1) await cluster.join("client");
    const count = (node: Node, status: number): number =>
      node.running!.agent.members(false).filter(({ Status }) => Status === status).length;
    await cluster.until(() => cluster.nodes.every((node) => count(node, 1) === 4), "all know all");

    /** The versions of the caller and the called, the request and its answer. */
    const seen = new Set<string>();
    const versionOf = (name: string): string => (isOld(name) ? "old" : "new");
    for (const { name, running } of cluster.nodes) {
      const peer = running!.peer.bind(running);
      running!.peer = async (path, bytes, from) => {
        const request = path === LAN_PATH ? decodeRequest(openRequest(bytes, SCOPE) as Uint8Array) : null;
        const reply = await peer(path, bytes, from);
        if (request === null) return reply;
        seen.add(
          `${versionOf(request.from)}>${versionOf(name)} ${request.type} ${decodeAnswer(openAnswer(reply)!)!.type}`,
        );
        return reply;
      };
    }

    // Members that have left make the table large, and leave the four agents as each other's only partners.
    const updates = Array.from({ length: 210 }, (_, at): Update[] => [
      { type: "alive", incarnation: 1, member: { ...recordOf(`gone-${at}`), tags: { dc: "dc1", levels: "1-6" } } },
      { type: "dead", name: `gone-${at}`, incarnation: 1, from: `gone-${at}` },
    ]).flat();
    const news = concat([requestHead(SCOPE), encodeRequest({ type: "rumours", from: "s1", updates })]);
    for (const { running } of cluster.nodes) await running!.peer(LAN_PATH, news, "10.0.0.1");

    const wanted = ["new>new", "new>old", "old>new"].map((way) => `${way} digest digest-answer`);
    await cluster.until(() => wanted.every((each) => seen.has(each)), "every kind of exchange", 600_000);
    assert.doesNotMatch([...seen].join(), /refused/);
    for (const node of cluster.nodes) assert.deepEqual([count(node, 1), count(node, 3)], [4, 210], node.name);
  } finally {
    await cluster.stop();
  }
});

import assert from "node:assert/strict";
import { test } from "node:test";
import { requestHead, sealAnswer } from "../../../src/agent/pool/datacenter-label.ts";
import { MEMBER_VERSIONS } from "../../../src/agent/pool/member-tags.ts";
import { encodeAnswer, encodeRequest } from "../../../src/codec/gossip-message.ts";
import type { Update } from "../../../src/gossip/types.ts";
import { MemoryLogStore } from "../../../src/host/memory-store.ts";
import type { LogBatch } from "../../../src/platform.ts";
import { concat } from "../../../src/util/bytes.ts";
import { formatVersionsText } from "../../../src/version.ts";
import { startTestAgent, type TestAgent } from "../../support/agent.ts";

// How the leader reflects gossip about a member in the catalog.

/** A disk that can stall. Pending writes become durable when it is released. */
class HeldLog extends MemoryLogStore {
  #held = Promise.resolve();
  release: () => void = () => {};

  hold(): void {
    this.#held = new Promise((resolve) => {
      this.release = resolve;
    });
  }

  override append(batch: LogBatch): Promise<void> {
    super.append(batch);
    return this.#held;
  }
}

/** How often a leader compares all members with the catalog. */
const RECONCILE_MS = 60_000;
const ID = "00000001-1111-1111-1111-111111111111";

/** Sends the agent gossip updates from another member. */
async function tell({ running }: TestAgent, ...updates: Update[]): Promise<void> {
  const message = encodeRequest({ type: "rumours", from: "c2", updates });
  await running.peer("/gossip/1/lan", concat([requestHead({ kind: "lan", datacenter: "dc1" }), message]), "10.0.0.2");
}

const alive = (incarnation: number): Update => ({
  type: "alive",
  incarnation,
  member: {
    name: "c1",
    address: "10.0.0.1:8301",
    hub: null,
    tags: { role: "node", dc: "dc1", id: ID, levels: formatVersionsText() },
    versions: MEMBER_VERSIONS,
  },
});

test("a member that immediately refutes its death is passing in the catalog, even with a slow disk", async () => {
  const log = new HeldLog();
  const agent = await startTestAgent({ log });
  try {
    const health = (): string | undefined => agent.agent.server.state.check("c1", "serfHealth").value?.Status;
    await agent.settle();
    await tell(agent, alive(1));
    await agent.settle();
    assert.equal(health(), "passing");
    log.hold();
    await tell(agent, { type: "dead", name: "c1", incarnation: 1, from: "c2" });
    await tell(agent, alive(2));
    log.release();
    await agent.settle();
    assert.equal(health(), "passing");
  } finally {
    await agent.stop();
  }
});

test("a deregistered live member soon returns to the catalog, even if the leader started alone", async () => {
  const answer = sealAnswer(encodeAnswer({ type: "ack", from: "c1", updates: [], coordinate: null, sequence: 0 }));
  const agent = await startTestAgent({ platform: { peers: { call: () => Promise.resolve(answer) } } });
  try {
    const health = (): string | undefined => agent.agent.server.state.check("c1", "serfHealth").value?.Status;
    await agent.settle();
    await tell(agent, alive(1));
    await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "c1" });
    assert.equal(health(), undefined);
    await agent.advance(RECONCILE_MS);
    assert.equal(health(), "passing");
  } finally {
    await agent.stop();
  }
});

test("a deregistered single server soon returns to the catalog and can hold sessions", async () => {
  const agent = await startTestAgent();
  try {
    await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "n1" });
    await agent.advance(RECONCILE_MS);
    assert.equal((await agent.fetch("PUT", "/v1/session/create")).status, 200);
  } finally {
    await agent.stop();
  }
});

test("a failed member that an operator deregisters stays out of the catalog", async () => {
  const agent = await startTestAgent();
  try {
    await agent.settle();
    await tell(agent, alive(1));
    await tell(agent, { type: "dead", name: "c1", incarnation: 1, from: "c2" });
    await agent.fetch("PUT", "/v1/catalog/deregister", { Node: "c1" });
    await agent.advance(RECONCILE_MS);
    assert.equal(agent.agent.server.state.node("c1").value, null);
  } finally {
    await agent.stop();
  }
});

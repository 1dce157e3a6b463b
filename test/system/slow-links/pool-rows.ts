// A pool of thousands behind a thin link. Release 0.5.0 gives each exchange ten seconds for the whole state.
import assert from "node:assert/strict";
import { randomBytes, randomUUID } from "node:crypto";
import { requestHead } from "../../../src/agent/pool/datacenter-label.ts";
import { MEMBER_VERSIONS } from "../../../src/agent/pool/member-tags.ts";
import { encodeRequest } from "../../../src/codec/gossip-message.ts";
import type { MemberRow } from "../../../src/gossip/types.ts";
import { toUserMap } from "../../../src/util/user-map.ts";
import { eventuallyWorks } from "../../support/eventually.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { carries, stalls, THIN } from "./edges.ts";
import { ask, get, times } from "./requests.ts";
import type { Row, Scene, Setup } from "./scene.ts";

const MEMBERS = 4000;
/** The test's own call, which adds the members, is not sealed. */
const KEYED = { encrypt: randomBytes(32).toString("base64"), encrypt_verify_incoming: false };
const SETUPS: readonly Setup[] = [{ runtime: "node", config: KEYED }, { runtime: "bun" }, { runtime: "deno" }];

/**
 * Tells an agent of members that do not exist. Returns the size of their state.
 * @param address where they all claim to be. By default each is at a closed port inside the agent's own namespace.
 */
async function addMembers(agent: ServerProcess, address?: string): Promise<number> {
  const members = times(MEMBERS, (at): MemberRow => {
    const tags = toUserMap(Object.entries({ role: "node", dc: "dc1", segment: "", id: randomUUID() }));
    const member = {
      name: `worker-${randomUUID()}`,
      address: address ?? `127.1.${at >> 8}.${at & 255}:8301`,
      anchor: null,
      tags,
      versions: MEMBER_VERSIONS,
    };
    return { member, incarnation: 1, state: "alive", leaving: false, time: 0 };
  });
  const state = { members, time: 1, eventTime: 1, events: [] };
  const message = encodeRequest({ type: "push-pull", from: members[0]!.member.name, join: true, state });
  const body = Buffer.concat([requestHead({ kind: "lan", datacenter: "dc1" }), message]);
  await (await fetch(`http://${agent.serfAddress}/gossip/1/lan`, { method: "POST", body })).arrayBuffer();
  await knowsAll(agent);
  return body.length;
}

const knowsAll = (agent: ServerProcess): Promise<unknown> =>
  eventuallyWorks(`${agent.name} knows the pool`, async () => {
    const { Stats } = await get<{ Stats: { serf_lan: { members: string } } }>(agent, "agent/self");
    return Number(Stats.serf_lan.members) > MEMBERS;
  });

/** Starts two client agents that do not know each other. */
async function twoAgents(scene: Scene): Promise<[ServerProcess, ServerProcess]> {
  const agents = [await scene.agent("member", {}), await scene.agent("newcomer", {})] as const;
  await scene.links.between([agents[0]], [agents[1]], THIN);
  return [...agents];
}

const join = (agent: ServerProcess, other: ServerProcess) => (): Promise<unknown> =>
  ask(agent, "PUT", `agent/join/${other.serfAddress}`);

export const POOL_ROWS: readonly Row[] = [
  {
    title: "retry_join fetches a pool of thousands once over a thin link",
    setups: SETUPS,
    usual: "bun",
    async play(scene) {
      const member = await scene.agent("member", {});
      const bytes = await addMembers(member);
      await scene.links.between([member], [scene.next], THIN);
      await carries(scene, [[member], scene.next], bytes, async () => {
        await knowsAll(await scene.agent("newcomer", { retry_join: [member.serfAddress] }));
      });
    },
  },
  {
    title: "a member of a pool of thousands joins a newcomer over a thin link",
    setups: SETUPS,
    usual: "deno",
    async play(scene) {
      const [member, newcomer] = await twoAgents(scene);
      const bytes = await addMembers(member);
      const back = await scene.links.meter([newcomer], member);
      await carries(scene, [[member], newcomer], bytes, join(member, newcomer));
      assert.ok((await back()) < bytes / 4, "the state has come back");
      await knowsAll(newcomer);
    },
  },
  {
    title: "the periodic exchange carries a pool of thousands once over a thin link",
    setups: SETUPS.slice(0, 1),
    async play(scene) {
      const [member, newcomer] = await twoAgents(scene);
      // Whichever member it picks, the exchange crosses the link. So do its probes and rumours, which the bound allows for.
      const bytes = await addMembers(member, newcomer.serfAddress);
      await carries(scene, [[member], newcomer], bytes, () => knowsAll(newcomer), 1.5);
    },
  },
  {
    title: "a join that stalls fails, and names the other agent",
    setups: SETUPS.slice(0, 1),
    async play(scene) {
      const [member, newcomer] = await twoAgents(scene);
      await addMembers(member);
      await stalls(scene, member, newcomer, join(newcomer, member), `${member.serfAddress}: no answer in time`);
    },
  },
];

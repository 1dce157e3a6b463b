// A pool of thousands behind a thin link. Release 0.5.0 gives each exchange ten seconds for the whole state.
import { randomBytes, randomUUID } from "node:crypto";
import { eventuallyWorks } from "../../support/eventually.ts";
import { joinOfMany, LAN_PATH } from "../../support/large-pool.ts";
import type { ServerProcess } from "../clusters/group.ts";
import { carries, stalls, THIN } from "./edges.ts";
import { CROSSES_ONCE } from "./overhead.ts";
import { ask, get } from "./requests.ts";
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
  const body = joinOfMany(MEMBERS, (at) => address ?? `127.1.${at >> 8}.${at & 255}:8301`, randomUUID);
  await (await fetch(`http://${agent.serfAddress}${LAN_PATH}`, { method: "POST", body })).arrayBuffer();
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
      await carries(
        scene,
        [[member], scene.next],
        bytes,
        async () => {
          await knowsAll(await scene.agent("newcomer", { retry_join: [member.serfAddress] }));
        },
        CROSSES_ONCE,
      );
    },
  },
  {
    title: "a member of a pool of thousands joins a newcomer over a thin link",
    setups: SETUPS,
    usual: "deno",
    async play(scene) {
      const [member, newcomer] = await twoAgents(scene);
      const bytes = await addMembers(member);
      await carries(scene, [[member], newcomer], bytes, join(member, newcomer), CROSSES_ONCE);
      await knowsAll(newcomer);
    },
  },
  {
    title: "the periodic exchange carries a pool of thousands once over a thin link",
    setups: SETUPS.slice(0, 1),
    async play(scene) {
      const [member, newcomer] = await twoAgents(scene);
      // Whichever member it picks, the exchange crosses the link.
      const bytes = await addMembers(member, newcomer.serfAddress);
      await carries(scene, [[member], newcomer], bytes, () => knowsAll(newcomer), CROSSES_ONCE);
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

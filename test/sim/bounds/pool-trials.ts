// The state of a pool of thousands crosses a thin link once.
import { uuid } from "../../../src/util/bytes.ts";
import { joinOfMany, LAN_PATH } from "../../support/large-pool.ts";
import type { SimAgent } from "../sim-agent.ts";
import { type Lab, THINNEST, type Trial } from "./lab.ts";

const MEMBERS = 4000;
const cluster = { servers: 0 };

/** Starts two client agents that do not know each other, and tells the first of the members. */
async function start(lab: Lab, membersAt: "nowhere" | "newcomer") {
  const { world } = lab;
  const member = world.add("client");
  const newcomer = world.add("client");
  for (const agent of world.nodes) world.start(agent);
  await lab.until(() => member.up && newcomer.up);
  lab.connect([newcomer], THINNEST);
  const addressOf = (at: number): string =>
    membersAt === "newcomer" ? newcomer.serfAddress : `10.0.${100 + (at >> 8)}.${at & 255}:8301`;
  const body = joinOfMany(MEMBERS, addressOf, () => uuid(lab.noise(16)));
  await member.running!.peer(LAN_PATH, body, member.host);
  return { member, newcomer, bytes: body.length };
}

async function knowsAll(lab: Lab, agent: SimAgent): Promise<void> {
  await lab.until(async () => (await lab.get<unknown[]>(agent, "agent/members")).length > MEMBERS);
}

const join = (lab: Lab, agent: SimAgent, other: SimAgent): Promise<void> =>
  lab.untilWorks(() => lab.ask(agent, "PUT", `agent/join/${other.serfAddress}`));

export const POOL_TRIALS: readonly Trial[] = [
  {
    title: "a newcomer fetches a pool of thousands once",
    cluster,
    finds: ["exchange-deadline"],
    async run(lab) {
      const { member, newcomer, bytes } = await start(lab, "nowhere");
      await lab.carries(newcomer, bytes, () => join(lab, newcomer, member));
      await knowsAll(lab, newcomer);
    },
  },
  {
    title: "a member brings a newcomer a pool of thousands once, and does not get it back",
    cluster,
    finds: ["exchange-deadline", "pool-sent-back"],
    async run(lab) {
      const { member, newcomer, bytes } = await start(lab, "nowhere");
      const back = lab.meter(member);
      await lab.carries(newcomer, bytes, () => join(lab, member, newcomer));
      lab.bound("the share that comes back", back() / bytes, 0, 0.25);
      await knowsAll(lab, newcomer);
    },
  },
  {
    title: "the periodic exchange carries a pool of thousands once",
    cluster,
    finds: ["exchanges-overlap"],
    async run(lab) {
      // Whichever member it picks, the exchange crosses the link. So do all probes and rumours.
      const { newcomer, bytes } = await start(lab, "newcomer");
      await lab.carries(newcomer, bytes, () => knowsAll(lab, newcomer));
    },
  },
];

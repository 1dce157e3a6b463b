// A rehearsal is an agent in memory that holds a copy of a datacenter's records, so that a plan can try its writes. The
// records before and after are both read back from it, so the defaults that a server adds make no difference. Keys have
// no defaults, and stay out.
import { carryOut } from "./order.ts";
import { readState, type State, type Tick } from "./state.ts";
import { idOf, type MemoryAgent, type Named } from "./types.ts";

/** Starts an empty agent of that datacenter, with ACLs. */
export type StartAgent = (datacenter: string) => Promise<MemoryAgent>;

/** False for keys. */
export const isRehearsed = ({ kind }: Named): boolean => kind !== "key";

/** The agent, and what it holds. */
export interface Rehearsal {
  readonly agent: MemoryAgent;
  readonly state: State;
  /** The records that it has refused, such as those of Consul's enterprise edition, with the reasons. */
  readonly leftOut: ReadonlyMap<string, string>;
}

/** Starts an agent with the records of `live`. The caller closes it. @param named the records that were asked for */
export async function rehearsalOf(
  live: State,
  named: readonly Named[],
  start: () => Promise<MemoryAgent>,
  tick: Tick,
): Promise<Rehearsal> {
  const agent = await start();
  try {
    const records = [...live.values()].filter((each) => isRehearsed(each) && each.aliasOf === undefined);
    const { refused } = await carryOut(agent.transport, new Map(), records, tick);
    const state = new Map(await readState(agent.transport, named.filter(isRehearsed), tick));
    for (const [id, alias] of live) {
      const twin = alias.aliasOf === undefined ? undefined : state.get(idOf({ ...alias, name: alias.aliasOf }));
      if (twin !== undefined) state.set(id, { ...alias, stored: twin.stored });
    }
    return { agent, state, leftOut: new Map(Array.from(refused, ([step, why]) => [idOf(step), why])) };
  } catch (error) {
    await agent.close();
    throw error;
  }
}

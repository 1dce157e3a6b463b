// After all faults end, the federation must converge. Every server must see all existing servers as alive, and every
// agent must list and reach every datacenter.
import { ALIVE, type MemberRow, type Present, rows, sorted } from "./members.ts";

/** Describes what has not converged yet, or returns null. */
export async function federationProblem(present: readonly Present[]): Promise<string | null> {
  const servers = present.filter(({ kind }) => kind === "server");
  const names = sorted(servers.map(({ name, datacenter }) => `${name}.${datacenter}`));
  for (const agent of servers) {
    const members = await rows<MemberRow>(agent, "/v1/agent/members?wan=1");
    const alive = sorted(members?.filter(({ Status }) => Status === ALIVE).map(({ Name }) => Name) ?? []);
    if (alive !== names) return `${agent.name} knows the servers ${alive}, there are ${names}`;
  }
  const datacenters = [...new Set(present.map(({ datacenter }) => datacenter))];
  for (const agent of present) {
    const listed = (await rows<string>(agent, "/v1/catalog/datacenters")) ?? [];
    if (listed[0] !== agent.datacenter || sorted(listed) !== sorted(datacenters))
      return `${agent.name} of ${agent.datacenter} lists the datacenters ${listed.join()}, there are ${datacenters.join()}`;
    for (const datacenter of datacenters) {
      const nodes =
        (await rows<{ Node: string; Datacenter: string }>(agent, `/v1/catalog/nodes?dc=${datacenter}`)) ?? [];
      const wrong = nodes.find((node) => node.Datacenter !== datacenter);
      if (nodes.length === 0 || wrong !== undefined)
        return `${agent.name} asks for the nodes of ${datacenter}, and gets ${wrong === undefined ? "none" : wrong.Datacenter}`;
    }
  }
  return null;
}

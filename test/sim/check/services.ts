// After all faults end, the catalog must hold exactly the services and checks that each agent has locally. HTTP and DNS
// lookups must return exactly the healthy instances.
import { decode as decodePacket, encode as encodePacket } from "dns-packet";
import { type Present, rows, sorted } from "./members.ts";

interface Check {
  CheckID: string;
  Status: string;
  Type: string;
  ServiceID: string;
}

interface Service {
  ID: string;
  Service: string;
  Port: number;
}

/** An agent that also takes DNS questions. `resolve` returns null if there is no answer. */
export interface Resolving extends Present {
  resolve(packet: Uint8Array): Promise<Uint8Array | null>;
}

/** The built-in service and check. */
const OWN = new Set(["consul", "serfHealth"]);

/** Describes what has not converged yet, or returns null. By now, no client is renewing checks. */
export async function servicesProblem(present: readonly Resolving[]): Promise<string | null> {
  const [asked] = present;
  if (asked === undefined) return null;
  const well = new Map<string, string[]>();
  for (const agent of present) {
    const services = await table<Service>(agent, "/v1/agent/services");
    const checks = await table<Check>(agent, "/v1/agent/checks");
    const own = described(services, checks);
    const catalog = await rows<Service>(asked, `/v1/catalog/node-services/${agent.name}`);
    const shown = await rows<Check>(asked, `/v1/health/node/${agent.name}`);
    const there = described((catalog as unknown as { Services?: Service[] } | null)?.Services ?? [], shown ?? []);
    if (own !== there) return `${agent.name} has ${own}; the catalog says ${there}`;
    const alive = checks.find(({ Type, Status }) => Type === "ttl" && Status !== "critical");
    if (alive !== undefined) return `${agent.name} has ${alive.CheckID} ${alive.Status}, which nobody renews`;
    for (const { ID, Service: name, Port } of services)
      if (!OWN.has(ID) && !checks.some(({ ServiceID, Status }) => ServiceID === ID && Status === "critical"))
        well.set(name, [...(well.get(name) ?? []), `${agent.name}:${Port}`]);
  }
  for (const [name, instances] of well) {
    const found = await rows<{ Node: { Node: string }; Service: Service }>(asked, `/v1/health/service/${name}?passing`);
    const healthy = sorted(found?.map(({ Node, Service }) => `${Node.Node}:${Service.Port}`) ?? []);
    if (healthy !== sorted(instances)) return `${name} is found at ${healthy}, it is at ${sorted(instances)}`;
    // Instances with the same machine and port share one record.
    const answered = await resolved(asked, name);
    const places = sorted([...new Set(instances)]);
    if (answered !== places) return `DNS has ${name} at ${answered}, it is at ${places}`;
  }
  return null;
}

const described = (services: readonly Service[], checks: readonly Check[]): string =>
  sorted([
    ...services.filter(({ ID }) => !OWN.has(ID)).map(({ ID, Service: name, Port }) => `${name} ${ID}:${Port}`),
    ...checks.filter(({ CheckID }) => !OWN.has(CheckID)).map(({ CheckID, Status }) => `${CheckID} ${Status}`),
  ]);

/** The values of a table by id. */
async function table<T>(agent: Present, target: string): Promise<T[]> {
  return Object.values((await rows<T>(agent, target)) ?? {});
}

/** The machines and ports that an agent's DNS names for a service. */
async function resolved(agent: Resolving, name: string): Promise<string> {
  const question = { type: "SRV", class: "IN", name: `${name}.service.consul` } as const;
  const reply = await agent.resolve(encodePacket({ type: "query", id: 1, questions: [question] }));
  const answers = reply === null ? [] : (decodePacket(Buffer.from(reply)).answers ?? []);
  return sorted(
    answers.flatMap((answer) => {
      if (answer.type !== "SRV") return [];
      const { target, port } = answer.data as { target: string; port: number };
      return [`${target.slice(0, target.indexOf("."))}:${port}`];
    }),
  );
}

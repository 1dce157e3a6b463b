// After all faults end, gossip and the catalog must converge. Every agent must know all existing agents. Each must be
// healthy in the catalog, with servers under the service `consul`. Removed agents may still be listed, but not as
// alive.

/** The view of an agent that this check needs. Removed machines are not included. */
export interface Present {
  readonly name: string;
  readonly datacenter: string;
  readonly kind: "server" | "client";
  /** Sends a request. Returns null if there is no reply. */
  ask(target: string): Promise<{ status: number; body: string } | null>;
}

export interface MemberRow {
  Name: string;
  Status: number;
}

interface CheckRow {
  Node: string;
  CheckID: string;
  Status: string;
}

interface ServiceRow {
  Node: { Node: string };
}

/** Serf's status code. */
export const ALIVE = 1;

/** Describes what has not converged yet, or returns null. */
export async function membersProblem(present: readonly Present[]): Promise<string | null> {
  const names = sorted(present.map(({ name }) => name));
  const servers = sorted(present.filter(({ kind }) => kind === "server").map(({ name }) => name));
  for (const agent of present) {
    const members = await rows<MemberRow>(agent, "/v1/agent/members");
    const alive = sorted(members?.filter(({ Status }) => Status === ALIVE).map(({ Name }) => Name) ?? []);
    if (alive !== names) return `${agent.name} knows the members ${alive}, there are ${names}`;
  }
  const [asked] = present;
  if (asked === undefined) return null;
  const checks = (await rows<CheckRow>(asked, "/v1/health/state/any"))?.filter(
    ({ CheckID }) => CheckID === "serfHealth",
  );
  const healthy = sorted(checks?.filter(({ Status }) => Status === "passing").map(({ Node }) => Node) ?? []);
  if (healthy !== names) return `the catalog calls ${healthy} healthy, there are ${names}`;
  const instances = await rows<ServiceRow>(asked, "/v1/health/service/consul?passing");
  const serving = sorted(instances?.map(({ Node }) => Node.Node) ?? []);
  return serving === servers ? null : `the catalog has the service consul on ${serving}, the servers are ${servers}`;
}

export const sorted = (names: readonly string[]): string => [...names].sort().join();

/** Returns the parsed reply, or null if the request fails. */
export async function rows<T>(agent: Present, target: string): Promise<T[] | null> {
  const reply = await agent.ask(target);
  return reply?.status === 200 ? (JSON.parse(reply.body) as T[]) : null;
}

// The tokens of a datacenter, and its policies and roles before and after a plan. Names serve as IDs, since a plan
// has no others.
import { GLOBAL_MANAGEMENT_ID, GLOBAL_READ_ONLY_ID } from "../../../acl/builtin.ts";
import { segment, type Transport } from "../../../client/transport.ts";
import { fold } from "../../../state/row-key.ts";
import type { AclGrants, AclLink, AclPolicy, AclRole, StoredToken } from "../../../types/acl.ts";
import type { DatacenterSettings, Records } from "../../page/access/effect.ts";
import type { PlannedChange } from "../types.ts";
import { forEach, nullIfFailed, nullIfRefused } from "./requests.ts";

/** All that decides what tokens may do. */
export interface AccessRecords {
  readonly tokens: readonly StoredToken[];
  /** The token of this run, if the servers store it. */
  readonly yours: StoredToken | undefined;
  readonly before: Records;
  readonly after: Records;
  readonly place: DatacenterSettings;
  /** The node of the agent that is asked, or "" if the token may not know it. */
  readonly node: string;
}

const byName = (links: readonly AclLink[] | null | undefined): AclLink[] =>
  (links ?? []).map(({ Name }) => ({ ID: fold(Name), Name }));

const grantsOf = ({ Policies, ServiceIdentities, NodeIdentities, TemplatedPolicies }: AclGrants): AclGrants => ({
  Policies: byName(Policies),
  ServiceIdentities: ServiceIdentities ?? [],
  NodeIdentities: NodeIdentities ?? [],
  TemplatedPolicies: TemplatedPolicies ?? [],
});
const roleOf = (Name: string, body: AclGrants): AclRole => ({ ...grantsOf(body), ID: fold(Name), Name }) as AclRole;
const policyOf = (Name: string, { Rules, Datacenters }: Partial<AclPolicy>): AclPolicy =>
  ({ ID: fold(Name), Name, Rules: Rules ?? "", Datacenters: Datacenters ?? [] }) as AclPolicy;

/** Null if the token may not list the tokens. @param memory has the policies, which spares `live` a read of each. */
export async function readAccess(
  changes: readonly PlannedChange[],
  datacenter: string,
  live: Transport,
  memory: Transport,
): Promise<AccessRecords | null> {
  const response = await live.send({ method: "GET", path: "acl/tokens" }).catch(nullIfRefused);
  const listed = ((await response?.json()) ?? []) as StoredToken[];
  // There is always the anonymous token, so an empty list is a hidden one.
  if (response === null || listed.length === 0) return null;
  const self = (await live.read<StoredToken>("acl/token/self").catch(nullIfRefused))?.value;
  if (self !== undefined && !listed.some(({ AccessorID }) => AccessorID === self.AccessorID)) listed.push(self);
  const liveRoles = (await live.read<AclRole[] | null>("acl/roles")).value ?? [];
  const roles = new Map(liveRoles.map((role) => [fold(role.Name), roleOf(role.Name, role)]));
  const [before, after] = [0, 1].map(() => ({ roles: new Map(roles), policies: new Map<string, AclPolicy>() }));
  const sides = [["before", before!] as const, ["after", after!] as const];
  const unread = new Map<string, AclLink>();
  for (const owner of [...listed, ...liveRoles])
    for (const link of owner.Policies ?? []) unread.set(fold(link.Name), link);
  for (const { kind, after: body } of changes)
    for (const link of kind === "role" ? ((body as AclGrants | null)?.Policies ?? []) : [])
      if (!unread.has(fold(link.Name))) unread.set(fold(link.Name), link);
  for (const change of changes) {
    const { kind, name } = change;
    if (kind === "policy") unread.delete(fold(name));
    for (const [side, records] of sides) {
      const body = change[side];
      if (kind === "policy" && body !== null) records.policies.set(fold(name), policyOf(name, body));
      if (kind === "role" && body !== null) records.roles.set(fold(name), roleOf(name, body));
      if (kind === "role" && body === null) records.roles.delete(fold(name));
    }
  }
  await forEach(unread.values(), async ({ ID, Name }) => {
    // The built-in policies can be renamed, and their rules depend on the version.
    const isBuiltIn = ID === GLOBAL_MANAGEMENT_ID || ID === GLOBAL_READ_ONLY_ID;
    const path = `acl/policy/name/${segment(Name)}`;
    const copy = isBuiltIn ? null : await memory.read<AclPolicy | null>(path).catch(nullIfFailed);
    const policy = copy?.value ?? (await live.read<AclPolicy>(ID ? `acl/policy/${segment(ID)}` : path)).value;
    for (const [, { policies }] of sides) policies.set(fold(Name), policyOf(Name, policy));
  });
  const tokens = listed.map((token) => ({ ...token, ...grantsOf(token), Roles: byName(token.Roles) }));
  const yours = tokens.find(({ AccessorID }) => AccessorID === self?.AccessorID);
  return { tokens, yours, before: before!, after: after!, ...(await placeOf(live, datacenter, response.headers)) };
}

async function placeOf(
  live: Transport,
  datacenter: string,
  headers: Headers,
): Promise<Pick<AccessRecords, "place" | "node">> {
  type Self = {
    Config?: { NodeName: string };
    DebugConfig?: { ACLDefaultPolicy?: string; ACLEnableKeyListPolicy?: boolean };
  };
  const { Config, DebugConfig: settings } = (await live.read<Self>("agent/self").catch(nullIfFailed))?.value ?? {};
  const policy = headers.get("X-Consul-Default-Acl-Policy") ?? settings?.ACLDefaultPolicy;
  // If the setting is hidden, a change of `list` is shown although it may have no effect.
  const enableKeyListPolicy = settings === undefined || settings.ACLEnableKeyListPolicy === true;
  const defaultPolicy = policy === "allow" ? "allow" : "deny";
  return { place: { datacenter, defaultPolicy, enableKeyListPolicy }, node: Config?.NodeName ?? "" };
}

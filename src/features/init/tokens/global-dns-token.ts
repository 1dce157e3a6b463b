// Lets DNS reach other datacenters. A machine's DNS token is local, so that a lock-out ends it without the primary. A
// server that forwards its request sends a global token in its place, which no client agent ever gets.
import { tokenHash } from "../../../acl/hash.ts";
import { POLICY_TEMPLATES } from "../../../acl/templates.ts";
import type { Agent } from "../../../agent/agent.ts";
import type { Timer } from "../../../host/timers.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import { describedPurpose } from "../../../state/before-format-4.ts";
import type { Change } from "../../../state/change.ts";
import type { StoredToken } from "../../../types/acl.ts";
import { uuid } from "../../../util/bytes.ts";
import { RECORDS_FORMAT } from "../../../version.ts";

/** The same in all datacenters. */
export const GLOBAL_DNS_ACCESSOR = "00000000-0000-0000-0000-000000000053";
const TEMPLATE = "builtin/dns";
/** One look serves many changes of tokens. */
const LOOK_MS = 1000;

/** False once an operator has narrowed the token, or linked a policy that may deny something. */
const isOnlyForDns = ({ TemplatedPolicies = [], Policies = [], Roles = [] }: StoredToken): boolean =>
  Policies.length + Roles.length === 0 &&
  TemplatedPolicies.some(({ TemplateName, Datacenters }) => TemplateName === TEMPLATE && !Datacenters?.length);

/** Sends that token, and on the primary's leader creates it once a datacenter has been invited. */
export class GlobalDnsToken implements ServerPart {
  readonly #agent: Agent;
  #known: { dns: Set<string>; invited: Set<string> } | null = null;
  /** Its successor gets its links, which an operator may have narrowed. */
  #deleted: StoredToken | null = null;
  #timer: Timer | null = null;

  constructor(agent: Agent) {
    this.#agent = agent;
  }

  /** The secret that goes to another datacenter in place of a local one, or "". */
  standInFor(secret: string, datacenter: string): string {
    const { server, platform } = this.#agent;
    const { dns, invited } = this.#purposes;
    const { Datacenter, Family } = server.federation.primary;
    // A datacenter with ACLs of its own must not see the token.
    if (datacenter !== Datacenter && datacenter !== Family && !invited.has(datacenter)) return "";
    const token = server.state.aclTokenBySecret(secret).value;
    if (token === null || !dns.has(token.AccessorID) || (token.ExpirationTime ?? Infinity) <= platform.wall())
      return "";
    return isOnlyForDns(token) ? (server.state.aclToken(GLOBAL_DNS_ACCESSOR).value?.SecretID ?? "") : "";
  }

  led(): void {
    this.#lookSoon();
  }

  lost(): void {
    this.#agent.timers.cancel(this.#timer);
  }

  replaced(): void {
    this.#known = null;
    this.#lookSoon();
  }

  changed(changes: readonly Change[]): void {
    const { formatVersion } = this.#agent.server.state;
    const matters = (change: Change): boolean => {
      if (change.table !== "aclTokens") return ["tokenPurposes", "federation", "migration"].includes(change.table);
      return (
        change.key === GLOBAL_DNS_ACCESSOR ||
        (formatVersion < RECORDS_FORMAT && describedPurpose((change.after ?? change.before)!) !== null)
      );
    };
    if (!changes.some(matters)) return;
    for (const change of changes)
      if (change.table === "aclTokens" && change.key === GLOBAL_DNS_ACCESSOR)
        this.#deleted = change.after ? null : change.before;
    this.replaced();
  }

  get #purposes(): { dns: Set<string>; invited: Set<string> } {
    if (this.#known !== null) return this.#known;
    const known = { dns: new Set<string>(), invited: new Set<string>() };
    for (const { Purpose, AccessorID, Datacenter } of this.#agent.server.state.purposedTokens()) {
      if (Purpose === "dns") known.dns.add(AccessorID);
      if (Purpose === "replication") known.invited.add(Datacenter);
    }
    return (this.#known = known);
  }

  #lookSoon(): void {
    const { server, timers } = this.#agent;
    if (server.leading && this.#timer?.pending !== true) this.#timer = timers.after(LOOK_MS, () => this.#create());
  }

  #create(): void {
    const { server, platform, log } = this.#agent;
    const { state, federation } = server;
    if (!federation.isPrimary || state.isFrozen || state.aclToken(GLOBAL_DNS_ACCESSOR).value !== null) return;
    if (this.#purposes.invited.size === 0) return;
    const { TemplateID, TemplateName } = POLICY_TEMPLATES.get(TEMPLATE)!;
    const links: Pick<StoredToken, "Policies" | "Roles" | "TemplatedPolicies"> = this.#deleted ?? {
      TemplatedPolicies: [{ TemplateID, TemplateName }],
    };
    const { Policies, Roles, TemplatedPolicies } = links;
    const fields = {
      Description: "Servers send this token to other datacenters in place of a machine's DNS token",
      ...(Policies && { Policies }),
      ...(Roles && { Roles }),
      ...(TemplatedPolicies && { TemplatedPolicies }),
      Local: false,
    };
    const ids = { AccessorID: GLOBAL_DNS_ACCESSOR, SecretID: uuid(platform.random(16)) };
    const token = { ...ids, ...fields, CreateTime: platform.wall(), Hash: tokenHash(fields) };
    server.write({ type: "acl.token-set", token, isNew: true }, "datacenter invited").catch((error: unknown) => {
      if (server.leading) log.warn("failed to create the DNS token for other datacenters, will retry", { error });
      this.#lookSoon();
    });
  }
}

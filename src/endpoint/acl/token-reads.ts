// Reads of tokens: https://developer.hashicorp.com/consul/api-docs/acl/tokens
// A request that a secondary has forwarded sees only global tokens.
import { HIDDEN_SECRET } from "../../acl/builtin.ts";
import { policyHash } from "../../acl/hash.ts";
import { identityCount } from "../../acl/many-identities.ts";
import type { Rights } from "../../acl/rights.ts";
import { previewTemplate } from "../../acl/template-preview.ts";
import { aclPartTopic } from "../../state/acl/grant-form.ts";
import type { StoreRead } from "../../state/reads/results.ts";
import { fold } from "../../state/row-key.ts";
import type { StateStore } from "../../state/store.ts";
import { ACL_TOKENS_TOPIC } from "../../state/tables/acl-tokens.ts";
import type { AclGrants, AclPolicy, AclRole, AclTemplateVariables, StoredToken } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import { utf8 } from "../../util/bytes.ts";
import { finish, type Work } from "../../util/interruptible-work.ts";
import { anyToken, everything, keyOf, type QueryEndpoint } from "../endpoint.ts";
import type { ForPrimary } from "../federation.ts";
import type { Shown } from "../wide-reads.ts";
import { aclQuery, requireAclId } from "./endpoint.ts";
import { linkedPart, linkedRead, linkedTopics, linksTo, withCurrentLinks } from "./links.ts";

/** A token. If requested, it includes the policies and roles that its rules come from. */
export type TokenDetails = StoredToken & { ExpandedPolicies?: AclPolicy[]; ExpandedRoles?: AclRole[] };

/** The filters of the token list. An empty one matches every token. */
interface TokenFilters extends ForPrimary {
  policy: string;
  role: string;
  authMethod: string;
  serviceName: string;
}

type GetArgs = ForPrimary & { id: string; expanded: boolean };

/** Whether a request may see a token. The primary's local tokens do not exist for other datacenters. */
export const isInReach = (token: StoredToken | null, { forwarded }: ForPrimary): token is StoredToken =>
  token !== null && (forwarded === undefined || !token.Local);

const seesSecrets = (rights: Rights): boolean => rights.allows("acl", "", "write");
const hidden = (token: StoredToken): StoredToken => ({ ...token, SecretID: HIDDEN_SECRET });

/**
 * A synthetic policy is the one that an identity or a template stands for. Making one takes about as long as handling
 * this many rows.
 */
const SYNTHETIC_ROWS = 32;

const rolesOf = (state: StateStore, token: StoredToken): AclRole[] =>
  (token.Roles ?? []).flatMap(({ ID }) => state.aclRole(ID).value ?? []);

function tokenRead(
  state: StateStore,
  args: GetArgs,
  showsSecret: boolean,
): StoreRead<Work<Shown<TokenDetails | null>>> {
  const read = state.aclToken(requireAclId(args.id, "Accessor"));
  const token = isInReach(read.value, args) ? withCurrentLinks(state, read.value) : null;
  const roles = token !== null && args.expanded ? rolesOf(state, token) : [];
  const expanded = token !== null && args.expanded ? expand(state, token, roles) : null;
  function* work(): Work<Shown<TokenDetails | null>> {
    const whole = expanded === null ? token : yield* expanded;
    return { value: whole === null || showsSecret ? whole : hidden(whole), isFiltered: false };
  }
  return state.alsoOn({ ...read, value: work() }, linkedTopics([read.value, ...roles]));
}

/** One token, by accessor. */
export const aclTokenGet: QueryEndpoint<GetArgs, TokenDetails | null> = {
  ...aclQuery("acl.token-get", { route: "/v1/acl/token/*" }, (state, args: GetArgs) => {
    const read = tokenRead(state, args, true);
    return { ...read, value: finish(read.value).value };
  }),
  wide: {
    rows(state, { id, expanded }) {
      const token = expanded ? state.aclToken(requireAclId(id, "Accessor")).value : null;
      return token === null ? 0 : SYNTHETIC_ROWS * identityCount([token, ...rolesOf(state, token)]);
    },
    read: (state, args, rights) => tokenRead(state, args, seesSecrets(rights)),
  },
  acl: { readsTokens: true },
  visible: (token, rights) => (token === null || seesSecrets(rights) ? token : hidden(token)),
  isFiltered: () => false,
};

/** The token with this secret. Anyone who knows the secret may read it. */
export const aclTokenSelf: QueryEndpoint<ForPrimary & { secret: string }, StoredToken | null> = {
  kind: "query",
  name: "acl.token-self",
  gateway: { route: "/v1/acl/token/self" },
  acl: { readsTokens: true },
  needs: anyToken,
  visible: everything,
  run(state, args) {
    const read = state.aclTokenBySecret(args.secret);
    const value = isInReach(read.value, args) ? withCurrentLinks(state, read.value) : null;
    return state.alsoOn({ ...read, value }, linkedTopics([read.value]));
  },
  key: () => null,
};

/** The tokens that match the filter. As in Consul, only one may be given. */
export const aclTokenList: QueryEndpoint<TokenFilters, StoredToken[]> = {
  ...aclQuery("acl.token-list", { route: "/v1/acl/tokens" }, (state, args: TokenFilters) => {
    if ([args.policy, args.role, args.serviceName, args.authMethod].filter(Boolean).length > 1)
      throw new OperationalError(
        "refused",
        "can only filter by one of policy, role, servicename or authmethod at a time",
      );
    const hasPolicy = linksTo(args.policy, "Policy");
    const hasRole = linksTo(args.role, "Role");
    const method = fold(args.authMethod);
    const service = fold(args.serviceName);
    const read = state.aclTokens();
    const matches = (token: StoredToken): boolean => hasPolicy(token.Policies) && hasRole(token.Roles);
    const stored = read.value
      .filter((token) => isInReach(token, args) && (method === "" || fold(token.AuthMethod ?? "") === method))
      .filter((token) => service === "" || servicesOf(token).includes(service))
      .filter(matches);
    const tokens = stored.map((token) => withCurrentLinks(state, token)).filter(matches);
    const filters = [
      ["policy", args.policy],
      ["role", args.role],
      ["method", method],
      ["service", service],
    ] as const;
    const by = filters.find(([, name]) => name);
    if (by === undefined) return linkedRead(state, read, tokens);
    return linkedPart(state, aclPartTopic(ACL_TOKENS_TOPIC, by[0], by[1]), stored, tokens);
  }),
  acl: { readsTokens: true },
  visible: (tokens, rights) => (seesSecrets(rights) ? tokens : tokens.map(hidden)),
  isFiltered: () => false,
};

function servicesOf({ ServiceIdentities = [], TemplatedPolicies = [] }: AclGrants): (string | undefined)[] {
  const templated = TemplatedPolicies.filter(({ TemplateName }) => TemplateName === "builtin/service");
  return [
    ...ServiceIdentities.map((each) => each.ServiceName),
    ...templated.map((each) => each.TemplateVariables?.name),
  ];
}

/** Adds a token's policies and roles. It reads the store at once, and makes the synthetic policies later, in steps. */
function expand(state: StateStore, token: StoredToken, roles: readonly AclRole[]): Work<TokenDetails> {
  const ExpandedRoles = roles.map((role) => withCurrentLinks(state, role));
  const owners = [token, ...roles];
  const stored = owners.map(({ Policies = [] }) => Policies.flatMap(({ ID }) => state.aclPolicy(ID).value ?? []));
  function* work(): Work<TokenDetails> {
    const policies = new Map<string, AclPolicy>();
    for (const [at, owner] of owners.entries())
      for (const each of policiesOf(owner, stored[at]!)) {
        policies.set(keyOf(each.ID, ...(each.Datacenters ?? [])), each);
        yield SYNTHETIC_ROWS;
      }
    return { ...token, ExpandedPolicies: [...policies.values()], ExpandedRoles };
  }
  return work();
}

function* policiesOf(grants: AclGrants, stored: readonly AclPolicy[]): Generator<AclPolicy> {
  const { ServiceIdentities = [], NodeIdentities = [], TemplatedPolicies = [] } = grants;
  yield* stored;
  for (const each of ServiceIdentities)
    yield syntheticPolicy("builtin/service", { name: each.ServiceName }, each.Datacenters);
  for (const each of NodeIdentities) yield syntheticPolicy("builtin/node", { name: each.NodeName }, [each.Datacenter]);
  for (const each of TemplatedPolicies)
    yield syntheticPolicy(each.TemplateName, each.TemplateVariables, each.Datacenters);
}

/** Consul's ID of a synthetic policy is its rules in hexadecimal, followed by the offset basis of FNV-128. */
const FNV_128_BASIS = "6c62272e07bb014262b821756295c58d";

/** The policy that a template stands for, named as in Consul. @throws OperationalError `invalid-request` */
export function syntheticPolicy(template: string, variables?: AclTemplateVariables, Datacenters?: string[]): AclPolicy {
  const preview = previewTemplate(template, variables);
  const ID = utf8(preview.Rules).toHex() + FNV_128_BASIS;
  const policy = { ...preview, ID, Name: `synthetic-policy-${ID}`, ...(Datacenters && { Datacenters }) };
  return { ...policy, Hash: policyHash(policy) };
}

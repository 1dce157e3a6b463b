// Auth methods, binding rules, login and logout: https://developer.hashicorp.com/consul/api-docs/acl/auth-methods
// Each datacenter has its own methods and rules.
import { HIDDEN_SECRET } from "../../acl/builtin.ts";
import { validateAuthMethodName } from "../../acl/name-rules.ts";
import { hashedToken } from "../../acl/new-token.ts";
import { aclNotFound } from "../../acl/permission-denied.ts";
import { aclCommand, aclQuery, requireAclId } from "../../endpoint/acl/endpoint.ts";
import { isInReach } from "../../endpoint/acl/token-reads.ts";
import { expiryAfter, TOKEN_TTL_MIN_MS, writtenToken } from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import { requireLocalTokens } from "../../endpoint/acl/server-view.ts";
import { type CommandEndpoint, noToken, type PrepareContext, type QueryEndpoint } from "../../endpoint/endpoint.ts";
import type { ForPrimary } from "../../endpoint/federation.ts";
import type {
  StoredAuthMethod,
  AclBindingRule,
  AclBindType,
  AclTemplateVariables,
  StoredToken,
} from "../../types/acl.ts";
import { OperationalError, refused } from "../../types/error.ts";
import type { Unindexed, UserMap } from "../../types/records.ts";
import { formatDuration, nsPerMs } from "../../util/duration.ts";
import { quote } from "../../util/quote.ts";
import { toUserMap } from "../../util/user-map.ts";
import { invalidMethod } from "./config-and-algorithms.ts";
import { authenticatorOf } from "./load-authenticator.ts";
import { bind, validateBindingRule } from "./binding-rules.ts";

/** An auth method as a client sends it. `MaxTokenTTL` is in nanoseconds, or 0. */
type MethodDraft = Required<Omit<Unindexed<StoredAuthMethod>, "TokenLocality">> & { TokenLocality: string };

/** A binding rule as a client sends it. An empty ID creates one. */
type RuleDraft = Omit<Unindexed<AclBindingRule>, "BindType" | "BindVars"> & {
  BindType: string;
  BindVars: AclTemplateVariables | null;
};

interface LoginArgs {
  AuthMethod: string;
  BearerToken: string;
  Meta: UserMap;
}

/** One auth method. Its Kubernetes credential is shown only with acl:write. */
export const aclMethodGet: QueryEndpoint<{ id: string }, StoredAuthMethod | null> = {
  ...aclQuery("acl.auth-method-get", { route: "/v1/acl/auth-method/*" }, (state, { id }: { id: string }) =>
    state.aclAuthMethod(id),
  ),
  visible(method, rights) {
    if (method?.Type !== "kubernetes" || rights.allows("acl", "", "write")) return method;
    const fields = Object.entries(method.Config ?? {}).map(
      ([name, value]) => [name, /^(?:Host|CACert)$/i.test(name) ? value : HIDDEN_SECRET] as const,
    );
    return { ...method, Config: toUserMap(fields) };
  },
  isFiltered: () => false,
};

/** All auth methods, without their configuration. */
export const aclMethodList: QueryEndpoint<null, Omit<StoredAuthMethod, "Config">[]> = aclQuery(
  "acl.auth-method-list",
  { route: "/v1/acl/auth-methods" },
  (state) => {
    const read = state.aclAuthMethods();
    return { ...read, value: read.value.map(({ Config: _config, ...method }) => method) };
  },
);

/** Creates or replaces an auth method. */
export const aclMethodSet: CommandEndpoint<MethodDraft, StoredAuthMethod> = aclCommand({
  name: "acl.auth-method-set",
  gateway: { route: "/v1/acl/auth-method", isWrite: true, values: null },
  type: "acl.auth-method-set",
  async build(context, { Name, Type, DisplayName, Description, MaxTokenTTL, TokenLocality, Config }) {
    requireLocalTokens(context.acl);
    validateAuthMethodName(Name);
    const storedType = context.state.aclAuthMethod(Name).value?.Type ?? Type;
    if (Type !== "" && Type !== storedType) throw refused("the Type field of an Auth Method is immutable");
    if (MaxTokenTTL !== 0 && !(MaxTokenTTL >= TOKEN_TTL_MIN_MS * nsPerMs))
      throw refused(`MaxTokenTTL ${formatDuration(MaxTokenTTL)} cannot be less than 1m0s`);
    if (TokenLocality !== "" && TokenLocality !== "local" && TokenLocality !== "global")
      throw invalidMethod("TokenLocality should be one of 'local' or 'global'");
    const method: Unindexed<StoredAuthMethod> = {
      Name,
      Type: storedType,
      ...(DisplayName !== "" && { DisplayName }),
      ...(Description !== "" && { Description }),
      ...(MaxTokenTTL !== 0 && { MaxTokenTTL: MaxTokenTTL / nsPerMs }),
      ...(TokenLocality !== "" && { TokenLocality }),
      Config,
    };
    checkLocality(context, method);
    await (await authenticatorOf(context.acl)).check(method);
    return { type: "acl.auth-method-set", method };
  },
  result: (state, name) => state.aclAuthMethod(name).value,
});

/** Deletes an auth method with its binding rules and tokens. */
export const aclMethodDelete: CommandEndpoint<{ id: string }, true> = aclCommand({
  name: "acl.auth-method-delete",
  gateway: { route: "/v1/acl/auth-method/*", isWrite: true, values: null },
  type: "acl.auth-method-delete",
  build: (context, { id }) => ({ type: "acl.auth-method-delete", id, isPrimary: isPrimary(context) }),
  result: () => true,
});

/** One binding rule. */
export const aclRuleGet: QueryEndpoint<{ id: string }, AclBindingRule | null> = aclQuery(
  "acl.binding-rule-get",
  { route: "/v1/acl/binding-rule/*" },
  (state, { id }) => state.aclBindingRule(requireAclId(id, "Binding Rule")),
);

/** The binding rules of an auth method, or all of them for "". */
export const aclRuleList: QueryEndpoint<{ method: string }, readonly AclBindingRule[]> = aclQuery(
  "acl.binding-rule-list",
  { route: "/v1/acl/binding-rules" },
  (state, { method }) => state.aclBindingRules(method),
);

/** Creates or replaces a binding rule. */
export const aclRuleSet: CommandEndpoint<RuleDraft, AclBindingRule> = aclCommand({
  name: "acl.binding-rule-set",
  gateway: { route: "/v1/acl/binding-rule", isWrite: true, values: null },
  usesPatterns: true,
  type: "acl.binding-rule-set",
  build({ state, newId, acl }, { ID, Description, AuthMethod, Selector, BindType, BindName, BindVars }) {
    requireLocalTokens(acl);
    const before = ID === "" ? null : state.aclBindingRule(requireAclId(ID, "Binding Rule")).value;
    if (ID !== "" && before === null) throw refused(`cannot find binding rule ${ID}`);
    const name = before?.AuthMethod ?? AuthMethod;
    if (name === "") throw refused("Invalid Binding Rule: no AuthMethod is set");
    if (AuthMethod !== "" && AuthMethod !== name) throw refused("the AuthMethod field of a Binding Rule is immutable");
    const method = state.aclAuthMethod(name).value;
    if (method === null) throw refused(`cannot find auth method with name ${quote(name)}`);
    const rule = {
      ID: before?.ID ?? newId(),
      Description,
      AuthMethod: name,
      Selector,
      BindType: BindType as AclBindType,
      BindName,
      ...(BindVars !== null && { BindVars }),
    };
    validateBindingRule(rule, method);
    return { type: "acl.binding-rule-set", rule, isNew: before === null };
  },
  result: (state, id) => state.aclBindingRule(id).value,
});

/** Deletes a binding rule. */
export const aclRuleDelete: CommandEndpoint<{ id: string }, true> = aclCommand({
  name: "acl.binding-rule-delete",
  gateway: { route: "/v1/acl/binding-rule/*", isWrite: true, values: null },
  type: "acl.binding-rule-delete",
  build: (_context, { id }) => ({ type: "acl.binding-rule-delete", id: requireAclId(id, "Binding Rule") }),
  result: () => true,
});

/** Exchanges a bearer token for an ACL token. The leader does the verification, so no agent can fake an identity. */
export const aclLogin: CommandEndpoint<LoginArgs, StoredToken> = aclCommand({
  name: "acl.login",
  gateway: { route: "/v1/acl/login", isWrite: true, values: null },
  usesPatterns: true,
  type: "acl.login",
  needs: noToken,
  credential: ({ BearerToken }) => BearerToken,
  async build(context, { AuthMethod, BearerToken, Meta }, _token, accessor) {
    requireLocalTokens(context.acl);
    const method = context.state.aclAuthMethod(AuthMethod).value;
    if (method === null)
      throw new OperationalError("permission-denied", `ACL not found: auth method ${quote(AuthMethod)} not found`);
    checkLocality(context, method);
    const identity = await (await authenticatorOf(context.acl)).verify(method, BearerToken);
    const { state, wallMs, newId, datacenter } = context;
    const grants = bind(method, state.aclBindingRules(method.Name).value, identity, {
      datacenter,
      roleByName: (name) => state.aclRoleNamed(name).value,
      policyByName: (name) => state.aclPolicyNamed(name).value,
    });
    const names = Object.keys(Meta).sort();
    const token = hashedToken({
      AccessorID: accessor ?? newId(),
      SecretID: newId(),
      Description: `token created via login${names.length === 0 ? "" : `: ${JSON.stringify(Meta, names)}`}`,
      ...grants,
      Local: method.TokenLocality !== "global",
      AuthMethod: method.Name,
      ...(method.MaxTokenTTL !== undefined && expiryAfter(wallMs, method.MaxTokenTTL)),
      CreateTime: wallMs,
    });
    return { type: "acl.login", token, methodIndex: method.ModifyIndex };
  },
  result: writtenToken,
});

/** Deletes the request's token, if a login created it. Anyone who knows the token's secret may do this. */
export const aclLogout: CommandEndpoint<ForPrimary, true> = aclCommand({
  name: "acl.logout",
  gateway: { route: "/v1/acl/logout", isWrite: true, values: null },
  type: "acl.token-delete",
  needs: noToken,
  acl: { isLocal: (_args, state, token) => state.aclTokenBySecret(token).value?.Local === true },
  build({ state }, args, token) {
    if (token === "") throw new OperationalError("permission-denied", "Supplied token does not exist", { status: 401 });
    const stored = state.aclTokenBySecret(token).value;
    if (!isInReach(stored, args)) throw aclNotFound();
    if (stored.AuthMethod === undefined)
      throw new OperationalError("permission-denied", "Permission denied: token wasn't created via login");
    return { type: "acl.token-delete", id: stored.AccessorID };
  },
  result: () => true,
});

const isPrimary = ({ federation, datacenter }: PrepareContext): boolean => federation.primary.Datacenter === datacenter;

function checkLocality(context: PrepareContext, { TokenLocality }: Unindexed<StoredAuthMethod>): void {
  if (TokenLocality === "global" && !isPrimary(context))
    throw invalidMethod("TokenLocality 'global' can only be used in the primary datacenter");
}

// Manages access control: https://developer.hashicorp.com/consul/api-docs/acl
import type {
  AclAuthMethod,
  AclAuthMethodInput,
  AclBindingRule,
  AclBindingRuleInput,
  AclExpandedToken,
  AclExplanation,
  AclLogin,
  AclNeed,
  AclPolicy,
  AclPolicyInput,
  AclReplication,
  AclRole,
  AclRoleInput,
  AclTemplate,
  AclTemplateVariables,
  AclToken,
  AclTokenFilters,
  AclTokenInput,
} from "./acl-types.ts";
import type { Read, ReadOptions, RequestOptions, Transport } from "../transport.ts";
import { segment, segments } from "../transport.ts";

/** The methods for one kind of record. A token's `id` is its accessor ID, and an auth method's is its name. */
export interface AclRecords<T, Input> {
  create(record: Input, options?: RequestOptions): Promise<T>;
  /** Null if there is no such record. An unknown token is a ClientError with status 403 instead. */
  read(id: string, options?: ReadOptions): Promise<Read<T | null>>;
  /** Replaces the record, so editable fields that are left out are cleared. */
  update(id: string, record: Input, options?: RequestOptions): Promise<T>;
  delete(id: string, options?: RequestOptions): Promise<void>;
}

/** Methods for access control. An agent's own tokens are set with `agent.setToken`. */
export interface AclArea {
  readonly token: AclRecords<AclToken, AclTokenInput> & {
    list(options?: ReadOptions & AclTokenFilters): Promise<Read<AclToken[]>>;
    /** Reads the token that makes the request. */
    self(options?: ReadOptions): Promise<Read<AclToken>>;
    readExpanded(id: string, options?: ReadOptions): Promise<Read<AclExpandedToken>>;
    /** Creates a token with the same permissions and new IDs. */
    clone(id: string, options?: RequestOptions & { description?: string }): Promise<AclToken>;
  };
  readonly policy: AclRecords<AclPolicy, AclPolicyInput> & {
    list(options?: ReadOptions): Promise<Read<Omit<AclPolicy, "Rules">[]>>;
    readByName(name: string, options?: ReadOptions): Promise<Read<AclPolicy | null>>;
  };
  readonly role: AclRecords<AclRole, AclRoleInput> & {
    /** `policy` selects the roles that link to this policy ID. */
    list(options?: ReadOptions & { policy?: string }): Promise<Read<AclRole[]>>;
    readByName(name: string, options?: ReadOptions): Promise<Read<AclRole | null>>;
  };
  readonly authMethod: AclRecords<AclAuthMethod, AclAuthMethodInput> & {
    list(options?: ReadOptions): Promise<Read<Omit<AclAuthMethod, "Config">[]>>;
  };
  readonly bindingRule: AclRecords<AclBindingRule, AclBindingRuleInput> & {
    list(options?: ReadOptions & { authMethod?: string }): Promise<Read<AclBindingRule[]>>;
  };
  readonly templatedPolicy: {
    list(options?: ReadOptions): Promise<Read<Record<string, AclTemplate>>>;
    read(name: string, options?: ReadOptions): Promise<Read<AclTemplate>>;
    /** Returns the policy that the template gives for these variables. */
    preview(name: string, variables?: AclTemplateVariables, options?: RequestOptions): Promise<AclPolicy>;
  };
  /** Creates the first management token, with the UUID `secret` if given. It works only once. */
  bootstrap(options?: RequestOptions & { secret?: string }): Promise<AclToken>;
  login(login: AclLogin, options?: RequestOptions): Promise<AclToken>;
  /** Deletes the request's token, which must come from `login`. */
  logout(options?: RequestOptions): Promise<void>;
  replication(options?: ReadOptions): Promise<Read<AclReplication>>;
  /**
   * Says which rule decides each permission in `needs`, for the request's token or the token with `accessorId`.
   * Proconsul only.
   */
  explain(needs: readonly AclNeed[], options?: RequestOptions & { accessorId?: string }): Promise<AclExplanation[]>;
}

/** Creates the methods for access control. */
export function aclArea(transport: Transport): AclArea {
  return {
    token: {
      ...records(transport, "acl/token"),
      list(options = {}) {
        const { policy, role, authMethod: authmethod, serviceName: servicename } = options;
        return transport.read("acl/tokens", options, { policy, role, authmethod, servicename });
      },
      self: (options) => transport.read("acl/token/self", options),
      readExpanded: (id, options) => transport.read(`acl/token/${segment(id)}`, options, { expanded: "true" }),
      clone: (id, options) =>
        transport.write("PUT", `acl/token/${segment(id)}/clone`, options, {}, { Description: options?.description }),
    },
    policy: {
      ...records(transport, "acl/policy"),
      list: (options) => transport.read("acl/policies", options),
      readByName: (name, options) => transport.read(`acl/policy/name/${segments(name)}`, options, {}, null),
    },
    role: {
      ...records(transport, "acl/role"),
      list: (options) => transport.read("acl/roles", options, { policy: options?.policy }),
      readByName: (name, options) => transport.read(`acl/role/name/${segment(name)}`, options, {}, null),
    },
    authMethod: {
      ...records(transport, "acl/auth-method"),
      list: (options) => transport.read("acl/auth-methods", options),
    },
    bindingRule: {
      ...records(transport, "acl/binding-rule"),
      list: (options) => transport.read("acl/binding-rules", options, { authmethod: options?.authMethod }),
    },
    templatedPolicy: {
      list: (options) => transport.read("acl/templated-policies", options),
      read: (name, options) => transport.read(`acl/templated-policy/name/${segments(name)}`, options),
      preview: (name, variables, options) =>
        transport.write("POST", `acl/templated-policy/preview/${segments(name)}`, options, {}, variables ?? {}),
    },
    bootstrap(options) {
      const body = options?.secret ? { BootstrapSecret: options.secret } : undefined;
      return transport.write("PUT", "acl/bootstrap", options, {}, body);
    },
    // A login must not carry a token, so the client's default one is left out.
    login: (login, options) => transport.write("POST", "acl/login", { ...options, token: "" }, {}, login),
    async logout(options) {
      await transport.write("POST", "acl/logout", options);
    },
    replication: (options) => transport.read("acl/replication", options),
    explain: (needs, options) =>
      transport.write("POST", "acl/explain", options, { accessor: options?.accessorId }, needs),
  };
}

function records<T, Input extends object>(transport: Transport, path: string): AclRecords<T, Input> {
  return {
    create: (record, options) => transport.write("PUT", path, options, {}, record),
    read: (id, options) => transport.read<T | null>(`${path}/${segment(id)}`, options, {}, null),
    update: (id, record, options) => transport.write("PUT", `${path}/${segment(id)}`, options, {}, record),
    async delete(id, options) {
      await transport.write("DELETE", `${path}/${segment(id)}`, options);
    },
  };
}

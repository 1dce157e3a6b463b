// What a request needs, and what a token is allowed to do, in the terms of Consul's rule language:
// https://developer.hashicorp.com/consul/docs/reference/acl/rule
import { OperationalError } from "../types/error.ts";

/** The secret of a request's token, as it was given. The empty string is the anonymous token. */
export type TokenSecret = string;

/** A kind of thing that rules protect. */
export type Resource =
  | "acl"
  | "agent"
  | "event"
  | "intention"
  | "key"
  | "keyring"
  | "mesh"
  | "node"
  | "operator"
  | "peering"
  | "query"
  | "service"
  | "session";

/** `list` applies to keys only. */
export type Access = "read" | "list" | "write";

/** One permission that a request needs. */
export interface Need {
  readonly resource: Resource;
  /** Empty for resources without names, such as `operator`. */
  readonly name: string;
  readonly access: Access;
  /** `prefix`: the access is needed on every name that starts with `name`. `any`: on at least one name. */
  readonly scope?: "prefix" | "any";
  /** A rule that denies the name in another case also refuses it. */
  readonly ignoresCase?: true;
  /** An alternative permission that also meets this need. */
  readonly or?: Need;
}

/** What one token may do. It never changes: a changed token, role or policy gives new rights. */
export interface Rights {
  /** Identifies the token without revealing it. Empty while ACLs are off. */
  readonly accessorId: string;
  /** Differs between tokens whose rules differ. It is the same on all servers. Absent while ACLs are off. */
  readonly fingerprint?: string;
  /** False once the token has expired, or once it or its rules have changed. */
  readonly isCurrent: boolean;
  /** The keys and prefixes that have a rule. Decisions about keys change only at their borders. */
  readonly keyRules?: readonly { readonly name: string; readonly isPrefix: boolean }[];
  allows(resource: Resource, name: string, access: Access): boolean;
  meets(need: Need): boolean;
  /** The error for a need that these rights do not meet. */
  refusal(need: Need): OperationalError;
}

/** The rights of every token while ACLs are off. */
export const ALL_RIGHTS: Rights = {
  accessorId: "",
  isCurrent: true,
  allows: () => true,
  meets: () => true,
  refusal: () => new OperationalError("permission-denied", "Permission denied"),
};

/** The need to read a resource. */
export const toRead = (resource: Resource, name = ""): Need => ({ resource, name, access: "read" });

/** The need to write a resource. */
export const toWrite = (resource: Resource, name = ""): Need => ({ resource, name, access: "write" });

/** The need to put an instance under a service's name. Lookups ignore case, so `Web` would be listed as `web`. */
export const toRegister = (service: string): Need => ({ ...toWrite("service", service), ignoresCase: true });

/** The need to list the keys under a prefix. It is always met unless `enable_key_list_policy` is set. */
export const toList = (prefix: string): Need => ({ resource: "key", name: prefix, access: "list" });

/** The format version that introduced ACLs. */
export const ACL_FORMAT = 2;

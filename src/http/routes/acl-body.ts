// The request bodies of /v1/acl. Read-only fields are accepted, so that a client can write back what it read.
import type { aclPolicySet, aclRoleSet } from "../../endpoint/acl/policies-and-roles.ts";
import type { aclTokenCreate } from "../../endpoint/acl/token-writes-and-bootstrap.ts";
import type { CommandEndpoint } from "../../endpoint/endpoint.ts";
import type { AclGrants, AclLink, AclTemplateVariables } from "../../types/acl.ts";
import {
  bool,
  DecodeError,
  type Decoder,
  duration,
  list,
  mapped,
  nullable,
  raw,
  string,
} from "../../util/decode-json.ts";
import { indexes, record, tenancy } from "../body-decoders.ts";

/** The decoder of a command's arguments. */
export type BodyOf<E> = E extends CommandEndpoint<infer A, unknown> ? Decoder<A> : never;

const RFC_3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/;

/** Go's zero time, which stands for "none". */
export const ACL_ZERO_TIME = "0001-01-01T00:00:00Z";

const time: Decoder<number | null> = mapped(string, (given, path) => {
  if (given === "" || given === ACL_ZERO_TIME) return null;
  const ms = RFC_3339.test(given) ? Date.parse(given) : Number.NaN;
  if (Number.isNaN(ms)) throw new DecodeError(`${path} must be a time such as 2030-01-02T15:04:05Z`);
  return ms;
});

/** The variables of a template. */
export const variablesBody: Decoder<AclTemplateVariables> = record({ name: string });

/** The read-only fields of every record. */
export const stored: Record<string, Decoder<unknown>> = { ...indexes, ...tenancy, Hash: raw };
const Datacenters = list(string);
/** Links to policies or roles. */
export const linkList: Decoder<AclLink[]> = list(record({ ID: string, Name: string }));
/** The fields that tokens and roles share. */
export const grantFields: { [F in keyof AclGrants]-?: Decoder<NonNullable<AclGrants[F]>> } = {
  Policies: linkList,
  ServiceIdentities: list(record({ ServiceName: string, Datacenters })),
  NodeIdentities: list(record({ NodeName: string, Datacenter: string })),
  TemplatedPolicies: list(
    record({ TemplateName: string, TemplateVariables: variablesBody, Datacenters }, { TemplateID: raw }),
  ),
};
const named = { ID: string, Name: string, Description: string };

/** A token. */
export const tokenBody: BodyOf<typeof aclTokenCreate> = record(
  {
    AccessorID: string,
    SecretID: string,
    Description: string,
    ...grantFields,
    Roles: linkList,
    Local: bool,
    AuthMethod: string,
    ExpirationTime: time,
    ExpirationTTL: duration,
  },
  { ...stored, CreateTime: raw },
);

/** A policy. An empty list of datacenters is kept apart from none, because tools compare what they read. */
export const policyBody: BodyOf<typeof aclPolicySet> = record(
  { ...named, Rules: string, Datacenters: mapped(nullable(Datacenters), (given) => given ?? undefined) },
  stored,
);

/** A role. */
export const roleBody: BodyOf<typeof aclRoleSet> = record({ ...named, ...grantFields }, stored);

/** A bootstrap. */
export const bootstrapBody: Decoder<{ BootstrapSecret: string }> = record({ BootstrapSecret: string });

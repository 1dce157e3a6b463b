// Converts ACL records between Consul's form and ours, which counts in milliseconds and omits empty fields.
import type {
  StoredAuthMethod,
  AclBindingRule,
  AclPolicy,
  AclRole,
  AclTemplateVariables,
  StoredToken,
} from "../../../types/acl.ts";
import { decodeBase64 } from "../../../util/base64.ts";
import {
  bool,
  type Decoder,
  duration,
  list,
  map,
  mapped,
  nullable,
  object,
  raw,
  string,
} from "../../../util/decode-json.ts";
import { nsPerMs } from "../../../util/duration.ts";
import { binary, type Conversions, indexes, isEmpty, time, timeBytes } from "./go-types.ts";

/** Like `object`, but omits the fields that decode to undefined. */
const sparse = <Row>(fields: Record<keyof Row & string, Decoder<unknown>>): Decoder<Row> =>
  mapped(
    object(fields),
    (row) => Object.fromEntries(Object.entries(row).filter(([, value]) => value !== undefined)) as Row,
  );

const ifSet = (decoder: Decoder<unknown>): Decoder<unknown> =>
  mapped(decoder, (value) => (isEmpty(value) ? undefined : value));

const Hash = mapped(binary, (bytes) => bytes.toBase64());
const Datacenters = ifSet(list(string));
const links = ifSet(list(object({ ID: string, Name: string })));
const variables = ifSet(object({ name: string }));

const identities = {
  ServiceIdentities: ifSet(list(sparse({ ServiceName: string, Datacenters }))),
  NodeIdentities: ifSet(list(object({ NodeName: string, Datacenter: string }))),
  TemplatedPolicies: ifSet(
    list(sparse({ TemplateID: ifSet(string), TemplateName: string, TemplateVariables: variables, Datacenters })),
  ),
};

/** A token. */
export const tokenRow: Decoder<StoredToken> = sparse<StoredToken>({
  AccessorID: string,
  SecretID: string,
  Description: string,
  Policies: links,
  Roles: links,
  ...identities,
  Local: bool,
  AuthMethod: ifSet(string),
  ExpirationTime: ifSet(time),
  CreateTime: time,
  Hash,
  ...indexes,
});

const named = { ID: string, Name: string, Description: string };

/** A policy. */
export const policyRow: Decoder<AclPolicy> = sparse<AclPolicy>({
  ...named,
  Rules: string,
  Datacenters,
  Hash,
  ...indexes,
});

/** A role. */
export const roleRow: Decoder<AclRole> = sparse<AclRole>({
  ...named,
  Policies: links,
  ...identities,
  Hash,
  ...indexes,
});

/** An auth method. */
export const authMethodRow: Decoder<StoredAuthMethod> = sparse<StoredAuthMethod>({
  Name: string,
  Type: string,
  DisplayName: ifSet(string),
  Description: ifSet(string),
  MaxTokenTTL: ifSet(mapped(duration, (ns) => ns / nsPerMs)),
  TokenLocality: ifSet(string),
  Config: nullable(map(raw)),
  ...indexes,
});

/** A binding rule. */
export const bindingRuleRow: Decoder<AclBindingRule> = sparse<AclBindingRule>({
  ID: string,
  Description: string,
  AuthMethod: string,
  Selector: string,
  BindType: string,
  BindName: string,
  BindVars: variables,
  ...indexes,
});

/** Snapshots use the name of the Go field, not the one in its JSON tag. */
const goVariables = ({ name }: AclTemplateVariables): object => ({ Name: name });

/** Converts any ACL row back to Consul's form. */
export const ACL_TO_CONSUL: Conversions = {
  Hash: decodeBase64,
  CreateTime: timeBytes,
  ExpirationTime: timeBytes,
  MaxTokenTTL: (ms: number) => Math.round(ms * nsPerMs),
  TemplatedPolicies: { TemplateVariables: goVariables },
  BindVars: goVariables,
};

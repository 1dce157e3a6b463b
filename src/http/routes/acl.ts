// /v1/acl: https://developer.hashicorp.com/consul/api-docs/acl. The routes for tokens are in acl-tokens.ts.
import { POLICY_TEMPLATES, type PolicyTemplate } from "../../acl/templates.ts";
import { authorize } from "../../agent/actions/action.ts";
import { aclRead } from "../../endpoint/acl/endpoint.ts";
import {
  aclPolicyDelete,
  aclPolicyGet,
  aclPolicyList,
  aclPolicySet,
  aclRoleDelete,
  aclRoleGet,
  aclRoleList,
  aclRoleSet,
  type IdOrName,
} from "../../endpoint/acl/policies-and-roles.ts";
import { aclReplicationStatus } from "../../endpoint/acl/replication.ts";
import { syntheticPolicy } from "../../endpoint/acl/token-reads.ts";
import type { QueryEndpoint } from "../../endpoint/endpoint.ts";
import type { AclPolicy, AclRole } from "../../types/acl.ts";
import { OperationalError } from "../../types/error.ts";
import { ACL_ZERO_TIME, policyBody, roleBody, variablesBody } from "./acl-body.ts";
import { aclReadRoute, aclRecord, aclRoute, agreedId, recordRoutes } from "./acl-shared.ts";
import { aclTokenRoutes } from "./acl-tokens.ts";
import type { Context } from "../handler-context.ts";
import type { Reply } from "../reply.ts";
import type { RouteRow } from "../route-table.ts";

/** The routes that manage ACL records. */
export const aclRoutes: readonly RouteRow[] = [
  ...aclTokenRoutes,
  aclRoute("GET replication", "Reports the status of ACL replication", replication),

  aclReadRoute("policies", "Lists policies", (c) => c.readJson(aclPolicyList, null)),
  aclReadRoute("policy/name/:policy", "Reads a policy by name", byName("policy", aclPolicyGet)),
  ...recordRoutes({ noun: "policy", key: "ID", get: aclPolicyGet, put: putPolicy, remove: aclPolicyDelete }),

  aclReadRoute("roles", "Lists roles", listRoles, ["policy"]),
  aclReadRoute("role/name/:role", "Reads a role by name", byName("role", aclRoleGet)),
  ...recordRoutes({ noun: "role", key: "ID", get: aclRoleGet, put: putRole, remove: aclRoleDelete }),

  aclRoute("GET templated-policies", "Lists policy templates", listTemplates),
  aclRoute("GET templated-policy/name/:policy", "Reads a policy template", getTemplate),
  aclRoute("POST templated-policy/preview/:policy", "Renders a policy template", preview),
];

function byName<R>(noun: string, get: QueryEndpoint<IdOrName, R | null>): RouteRow["handle"] {
  return (c) => c.read(get, { name: c.requireTail(`Missing ${noun} Name`) }, aclRecord<R>(c, noun));
}

function listRoles(c: Context): Reply | Promise<Reply> {
  return c.readJson(aclRoleList, { policy: c.query.get("policy") ?? "" });
}

async function putPolicy(c: Context): Promise<AclPolicy> {
  const draft = await c.json(policyBody, "Policy decoding failed");
  if (c.tail === "" && draft.ID !== "")
    throw new OperationalError("invalid-request", "Cannot specify the ID when creating a new policy");
  return c.command(aclPolicySet, { ...draft, ID: agreedId(c.tail, draft.ID, "Policy ID") });
}

async function putRole(c: Context): Promise<AclRole> {
  const draft = await c.json(roleBody, "Role decoding failed");
  return c.command(aclRoleSet, { ...draft, ID: agreedId(c.tail, draft.ID, "Role ID") });
}

const MISSING_TEMPLATE = "Missing templated policy Name";

const templateShape = ({ TemplateID: _id, ...shown }: PolicyTemplate): unknown => shown;

async function listTemplates(c: Context): Promise<Reply> {
  await c.act(authorize, aclRead());
  return c.reply(Object.fromEntries(Array.from(POLICY_TEMPLATES, ([name, each]) => [name, templateShape(each)])));
}

async function getTemplate(c: Context): Promise<Reply> {
  await c.act(authorize, aclRead());
  const template = POLICY_TEMPLATES.get(c.requireTail(MISSING_TEMPLATE));
  if (template === undefined) throw new OperationalError("invalid-request", `Invalid templated policy Name: ${c.tail}`);
  return c.reply(templateShape(template));
}

async function preview(c: Context): Promise<Reply> {
  await c.act(authorize, aclRead());
  const name = c.requireTail(MISSING_TEMPLATE);
  return c.reply(syntheticPolicy(name, await c.optionalJson(variablesBody, "Failed to decode request body")));
}

async function replication(c: Context): Promise<Reply> {
  const { link, withTokens } = await c.command(aclReplicationStatus, null);
  const time = (ms: number | null = null): string => (ms === null ? ACL_ZERO_TIME : new Date(ms).toISOString());
  const index = link?.index ?? 0;
  return c.reply({
    Enabled: link !== null,
    Running: link !== null && link.state !== "failing",
    SourceDatacenter: link?.source ?? "",
    ReplicationType: link === null ? "" : withTokens ? "tokens" : "policies",
    ReplicatedIndex: index,
    ReplicatedRoleIndex: index,
    ReplicatedTokenIndex: withTokens ? index : 0,
    LastSuccess: time(link?.lastSuccessMs),
    LastError: time(link?.lastErrorMs),
    LastErrorMessage: link?.lastError ?? "",
  });
}

// One server with a few ACL records of every kind, for the tests and the pictures of the view Access.
import { rootCertificates } from "node:tls";
import { eventually } from "../support/eventually.ts";
import type { AgentProcess } from "../support/process.ts";
import { ROOT_TOKEN, send, startPageAgent } from "./scene.ts";

export const ACL: Record<string, unknown> = {
  enabled: true,
  default_policy: "deny",
  tokens: { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN, replication: ROOT_TOKEN },
};
export const WEB_RULES = 'key_prefix "config/web/" {\n  policy = "write"\n}\nservice "web" {\n  policy = "write"\n}\n';
/** Nobody logs in, so the host is never called. */
export const KUBERNETES: Record<string, unknown> = {
  Host: "https://127.0.0.1",
  CACert: rootCertificates[0],
  ServiceAccountJWT: "very.secret.jwt",
};

export interface AccessScene {
  readonly server: AgentProcess;
  /** The address of each record below /ui/dc1/. */
  readonly paths: Record<"policy" | "role" | "token" | "method" | "rule" | "own", string>;
}

export async function startAccessScene(): Promise<AccessScene> {
  const server = await startPageAgent({ config: { primary_datacenter: "dc1", acl: ACL }, token: ROOT_TOKEN });
  const readOwn = () => send(server, "GET", "acl/token/self").catch(() => null);
  const own = JSON.parse(await eventually("the management token", readOwn));
  const put = async (kind: string, body: object) => JSON.parse(await send(server, "PUT", `acl/${kind}`, body));
  const policy = await put("policy", { Name: "web-team", Description: "Owns config/web/", Rules: WEB_RULES });
  const role = await put("role", { Name: "developers", Policies: [{ Name: "web-team" }] });
  for (const Description of ["ana", "jo", "kim", "lee"]) await put("token", { Description, Roles: [{ ID: role.ID }] });
  const token = await put("token", {
    Description: "deploy",
    Local: true,
    ExpirationTTL: "24h",
    Policies: [{ ID: policy.ID }],
    ServiceIdentities: [{ ServiceName: "web" }],
    NodeIdentities: [{ NodeName: "app-04", Datacenter: "dc7" }],
    TemplatedPolicies: [{ TemplateName: "builtin/node", TemplateVariables: { name: "ci" }, Datacenters: ["dc1"] }],
  });
  const Description = "Pods of the shop";
  await put("auth-method", { Name: "pods", Type: "kubernetes", Description, MaxTokenTTL: "1h", Config: KUBERNETES });
  const rule = await put("binding-rule", {
    Description: "Each pod is its service",
    AuthMethod: "pods",
    Selector: 'serviceaccount.namespace == "shop"',
    BindType: "service",
    BindName: "${serviceaccount.name}",
  });
  const paths = {
    policy: `acls/policies/${policy.ID}`,
    role: `acls/roles/${role.ID}`,
    token: `acls/tokens/${token.AccessorID}`,
    method: "acls/auth-methods/pods",
    rule: `acls/binding-rules/${rule.ID}`,
    own: `acls/tokens/${own.AccessorID}`,
  };
  return { server, paths };
}

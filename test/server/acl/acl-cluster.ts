// Settings and requests for clusters with ACLs on.
import assert from "node:assert/strict";
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import { type TestBody, testConfig, type TestReply } from "../../support/agent.ts";
import type { Node } from "../cluster.ts";

export const ROOT = "11111111-2222-3333-4444-555555555555";
export const MANAGEMENT: object = { Policies: [{ Name: "global-management" }] };

/** Default deny, with `ROOT` as the initial management token. */
export function withAcls(tokens: object = {}, more: object = {}): Pick<AgentConfig, "acl"> {
  const acl = {
    enabled: true,
    default_policy: "deny",
    tokens: { initial_management: ROOT, agent: ROOT, ...tokens },
    ...more,
  };
  return { acl: testConfig({ settings: { acl } }).acl };
}

/** Starts a request such as `PUT acl/token`, without letting time pass. */
export function send(node: Node, line: string, body?: TestBody, token: string = ROOT): Promise<TestReply> {
  const [method, path] = line.split(" ");
  return node.fetch(method!, `/v1/${path}`, body, { "x-consul-token": token });
}

/** The status and the text of a reply. */
export async function said(...request: Parameters<typeof send>): Promise<string> {
  const { status, text } = await request[0].cluster.run(send(...request));
  return `${status} ${text}`;
}

/** The body of a reply that must succeed. */
export async function ok(...request: Parameters<typeof send>): Promise<ReturnType<TestReply["json"]>> {
  const reply = await request[0].cluster.run(send(...request));
  assert.equal(reply.status, 200, `${request[1]}: ${reply.text}`);
  return reply.text === "" ? null : reply.json();
}

// Agents with ACLs on, tokens made through the API, and readers for streams.
import assert from "node:assert/strict";
import type { AclConfig } from "../../../src/config/config-types.ts";
import type { RunningAgent } from "../../../src/index.ts";
import { text } from "../../../src/util/bytes.ts";
import { startTestAgent, type TestAgent, type TestAgentOptions, testConfig, TestRequest } from "../../support/agent.ts";

export const ROOT = "11111111-2222-3333-4444-555555555555";
export const RECOVERY = "0c000000-0000-4000-8000-000000000009";
export const READ_AGENT = 'agent_prefix "" { policy = "read" }';
export const readKeys = (prefix: string): string => `key_prefix "${prefix}" { policy = "read" }`;
export const as = (token: string): Record<string, string> => ({ "x-consul-token": token });

export type Api = Pick<TestAgent, "fetch">;

/** Default deny, with a management token that is also the agent's. */
export function aclOn(more: Partial<AclConfig> = {}, tokens: Partial<AclConfig["tokens"]> = {}): AclConfig {
  const { acl } = testConfig({});
  const own = { ...acl.tokens, initialManagement: ROOT, agent: ROOT, agentRecovery: RECOVERY, ...tokens };
  return { ...acl, enabled: true, defaultPolicy: "deny", ...more, tokens: own };
}

/** Runs a test with one server. */
export async function withServer(
  use: (agent: TestAgent) => Promise<void>,
  options: TestAgentOptions = {},
): Promise<void> {
  const agent = await startTestAgent({ ...options, config: { acl: aclOn(), ...options.config } });
  try {
    await use(agent);
  } finally {
    await agent.stop();
  }
}

/** A request with the management token that must succeed. */
export const manage = async (
  api: Api,
  method: string,
  path: string,
  body?: string | object,
): ReturnType<Api["fetch"]> => {
  const reply = await api.fetch(method, `/v1/${path}`, body, as(ROOT));
  assert.equal(reply.status, 200, reply.text);
  return reply;
};

export const statusOf = async (api: Api, path: string, token: string): Promise<number> =>
  (await api.fetch("GET", `/v1/${path}`, undefined, as(token))).status;

export interface TestToken {
  secret: string;
  accessor: string;
  policy: string;
  setRules(rules: string): Promise<unknown>;
  delete(): Promise<unknown>;
}

let serial = 0;

/** A token with a policy of its own. */
export async function newToken(api: Api, rules: string, fields: object = {}): Promise<TestToken> {
  const Name = `p${++serial}`;
  const { ID } = (await manage(api, "PUT", "acl/policy", { Name, Rules: rules })).json();
  const { SecretID, AccessorID } = (await manage(api, "PUT", "acl/token", { Policies: [{ ID }], ...fields })).json();
  return {
    secret: SecretID,
    accessor: AccessorID,
    policy: Name,
    setRules: (Rules) => manage(api, "PUT", `acl/policy/${ID}`, { Name, Rules }),
    delete: () => manage(api, "DELETE", `acl/token/${AccessorID}`),
  };
}

export async function openStream(
  running: RunningAgent,
  path: string,
  token: string,
): Promise<ReadableStreamDefaultReader<Uint8Array>> {
  const { status, body } = await running.handle(new TestRequest("GET", `/v1/${path}`, undefined, as(token)));
  assert.ok(body instanceof ReadableStream, `status ${status}`);
  return body.getReader();
}

/** The next message of a watch. `shown` is its event and its keys. */
export async function nextMessage(
  reader: ReadableStreamDefaultReader<Uint8Array>,
): Promise<{ id: string; shown: string }> {
  const { value } = await reader.read();
  const { Event, ID, Changes = [] } = JSON.parse(text(value as Uint8Array).split("data: ")[1] as string);
  return { id: ID, shown: [Event, ...Changes.map(({ Key }: { Key: string }) => Key)].join(" ") };
}

// What scripts/record-consul.ts recorded from Consul 1.7.3, and an agent whose clock stands at that moment.
import { readFileSync } from "node:fs";
import { Packer } from "../../../../src/features/migration/consul/msgpack.ts";
import { parseJson } from "../../../../src/util/json.ts";
import { startTestAgent, type TestAgentOptions, type TestBody } from "../../../support/agent.ts";
import { type Ask, ROOT_TOKEN } from "./sample.ts";

const read = (name: string) => readFileSync(new URL(`./recorded/${name}`, import.meta.url));

export const recordedFile = new Uint8Array(read("1.7.3.snap"));
export const recorded = parseJson(read("1.7.3.json").toString()) as {
  recordedMs: number;
  answers: Record<string, unknown>;
  dataDir: Record<string, string>;
};

export async function agentAtRecording(options: TestAgentOptions = {}) {
  const tokens = { initial_management: ROOT_TOKEN, agent: ROOT_TOKEN };
  const acl = { enabled: true, default_policy: "deny", enable_token_persistence: true, tokens };
  const agent = await startTestAgent({ startMs: recorded.recordedMs, settings: { acl }, ...options });
  const send = (method: string, path: string, body?: TestBody, token = ROOT_TOKEN) =>
    agent.fetch(method, path, body, { "X-Consul-Token": token });
  const ask: Ask = async (...request) => (await send(...request)).json();
  return { agent, send, ask };
}

/** A `state.bin` of Consul with these records. */
export function stateOf(records: readonly (readonly [type: number, value: unknown])[]): Uint8Array {
  const packer = new Packer().value({ LastIndex: 9 });
  for (const [type, value] of records) packer.byte(type).value(value);
  return packer.bytes;
}

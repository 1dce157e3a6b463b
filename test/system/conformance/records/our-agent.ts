// An agent in this process that can hold every kind of record.
import { startTestAgent } from "../../../support/agent.ts";
import type { Send } from "./kinds.ts";

const ROOT = "root";
/** A `kubernetes` auth method needs a client that takes a CA certificate, although nothing is sent. */
const http = { takesCaCert: true, request: () => Promise.reject(new Error("no network in this test")) };

/** Starts the agent. Call `stop` when done. */
export async function startRecordAgent(): Promise<{ send: Send; stop(): Promise<void> }> {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };
  const agent = await startTestAgent({ settings: { acl }, platform: { http } });
  return {
    send: (method, path, body) => agent.fetch(method, path, body, { "x-consul-token": ROOT }),
    stop: agent.stop,
  };
}

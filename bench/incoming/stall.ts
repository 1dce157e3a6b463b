// Measures how long a request holds up a server's other clients. It needs Linux.
import { readFileSync } from "node:fs";
import { type AgentProcess, startAgentProcess } from "../../test/support/process.ts";

const TOKEN = "00000000-1111-2222-3333-444444444444";
/** The headers of a client that may do everything. */
export const ROOT: Record<string, string> = { "X-Consul-Token": TOKEN };

/** Starts a server with a data directory, and with ACLs that deny by default. */
export async function startServer(command: string, args: readonly string[] = []): Promise<AgentProcess> {
  const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: TOKEN, agent: TOKEN } };
  const server = await startAgentProcess(command.split(" "), {
    role: "client",
    token: TOKEN,
    args: ["-server", "-bootstrap-expect=1", ...args],
    config: { acl, connect: { enabled: true } },
  });
  while ((await send(server, "PUT", "/v1/kv/ready", "")).status !== 200);
  return server;
}

/** Sends a request. A body that is not a string is sent as JSON. */
export async function send(
  { base }: AgentProcess,
  method: string,
  path: string,
  body?: unknown,
  headers: Record<string, string> = ROOT,
): Promise<{ status: number; text: string }> {
  const sent = body === undefined ? null : typeof body === "string" ? body : JSON.stringify(body);
  const reply = await fetch(base + path, { method, headers, body: sent });
  return { status: reply.status, text: await reply.text() };
}

/**
 * The most processor time that the server's thread used while a small request waited, in ms. Unlike the time of the
 * wait, this depends little on what else the machine does.
 */
export async function stallOf(server: AgentProcess, work: () => Promise<unknown>): Promise<number> {
  const usedMs = (): number => Number.parseInt(readFileSync(`/proc/${server.pid}/schedstat`, "utf8"), 10) / 1e6;
  const run = { isOver: false };
  let mostMs = 0;
  let beforeMs = usedMs();
  const done = work().finally(() => (run.isOver = true));
  while (!run.isOver) {
    await send(server, "GET", "/v1/status/leader");
    const afterMs = usedMs();
    [mostMs, beforeMs] = [Math.max(mostMs, afterMs - beforeMs), afterMs];
  }
  await done;
  return Math.round(mostMs);
}

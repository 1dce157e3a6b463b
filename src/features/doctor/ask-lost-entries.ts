// Asks the leader whether this server has lost log entries. Autopilot's health says so too, but it needs a token, and
// such a server never catches up far enough to check one.
import type { Agent } from "../../agent/agent.ts";
import { LOST_PATH } from "../../server/group/operator-raft.ts";
import { OperationalError } from "../../types/error.ts";

const TIMEOUT_MS = 2000;

/** False also if the leader does not answer. */
export async function askLostEntries({ role: { server }, network, config }: Agent): Promise<boolean> {
  const leader = server?.group.servers.find(({ id }) => id === server.leader && id !== config.nodeId);
  if (leader === undefined) return false;
  try {
    return (await network.client.call(leader, LOST_PATH, new Uint8Array(0), TIMEOUT_MS))[0] === 1;
  } catch (error) {
    if (!(error instanceof OperationalError)) throw error;
    return false;
  }
}

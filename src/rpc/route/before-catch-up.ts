// What a server does with a request for its own store before it has caught up with a leader. That store is empty or
// old, so the request waits. As in Consul, it fails with "No cluster leader" if waiting does not help.
import type { LocalServer } from "./route-dependencies.ts";
import { noLeader, notCaughtUp } from "../errors.ts";
import type { AnyRequest } from "../request.ts";

/** Another agent can try other servers, so its request waits only long enough to keep it from spinning. */
export const RECEIVED_HOLD_MS = 250;

/**
 * Waits until the server has caught up. A blocking query waits no longer than it asked to.
 * @throws OperationalError `no-leader`, or `notCaughtUp` for a request from another agent.
 */
export async function untilCaughtUp(server: LocalServer, request: AnyRequest, holdMs: number): Promise<void> {
  const { catchUp } = server.reads;
  const { isReceived = false, read } = request;
  const limitMs = Math.min(read.holdMs ?? holdMs, isReceived ? RECEIVED_HOLD_MS : Infinity);
  await catchUp.until(read.index > 0 ? Math.min(limitMs, read.waitMs) : limitMs);
  if (!catchUp.isDone) throw isReceived ? notCaughtUp() : noLeader(server.group?.recovery.advice);
}

// Reads one local service, blocking on its content hash.
import type { QueryOptions } from "../../rpc/answer.ts";
import { onAbort } from "../../rpc/request.ts";
import { OperationalError } from "../../types/error.ts";
import type { Agent } from "../agent.ts";
import { hashedAgentService } from "../local/local-api-replies.ts";
import { untilChanged } from "./local-blocking-reads.ts";

/** Returns the service once its hash differs from `hash`, or the wait is over. @throws OperationalError `not-found` */
export async function readLocalService(
  agent: Agent,
  id: string,
  hash: string,
  read: QueryOptions,
): Promise<ReturnType<typeof hashedAgentService>> {
  const {
    local: { state },
    timers,
    platform,
  } = agent;
  const endMs = platform.now() + read.waitMs;
  // The client may disconnect while the service is being amended, so listen for the whole time.
  const gone = new AbortController();
  const forget = read.onGone?.(() => gone.abort());
  try {
    for (;;) {
      const record = state.services.get(id);
      if (record === undefined) throw new OperationalError("not-found", `unknown service ID: ${id}`);
      const amending = agent.local.amend?.(record);
      const amended = amending && (await amending);
      const shown = hashedAgentService((amended ?? record).service, agent.datacenter);
      const leftMs = endMs - platform.now();
      if (shown.ContentHash !== hash || leftMs <= 0 || gone.signal.aborted) return shown;
      if (state.services.get(id) !== record) continue;
      const subscribe = (changed: () => void): (() => void) => {
        const stops = [state.watchService(id, changed), amended?.watch(changed)];
        return () => stops.forEach((stop) => stop?.());
      };
      await untilChanged(timers, { ...read, waitMs: leftMs, onGone: onAbort(gone.signal) }, subscribe, () => true);
    }
  } finally {
    forget?.();
  }
}

// Calls the agents that the backup named, because they may not know the address of a rebuilt server.
import type { Agent } from "../../../agent/agent.ts";
import type { Timer } from "../../../host/timers.ts";
import { poolNodes } from "../../../server/leader/member-to-catalog.ts";
import type { ServerPart } from "../../../server/server-part.ts";
import { joinHostPort } from "../../../util/ip-address.ts";
import { list, number } from "../../../util/shape-check.ts";
import { FILES, parseOwn } from "../init-files.ts";

const FIRST_PAUSE_MS = 2000;
const PAUSE_MS_MAX = 30_000;
/** One that answers tells of all that it knows. */
const CALLED_AT_ONCE = 32;

/** The part for a rebuilt server. It ends once each node of the catalog is a member, or has been removed. */
export function recalling({ server, lan, timers, platform, log, datacenter }: Agent, file: string): ServerPart {
  const ports = parseOwn(FILES.recall, file, list(number));
  let timer: Timer | null = null;
  let isStopped = false;
  let rounds = 0;
  let next = 0;
  const round = async (): Promise<void> => {
    const alive = lan.pool.members.flatMap(({ name, status }) => (status === "alive" ? [name] : []));
    const missing = poolNodes(datacenter, server.state, alive);
    const all = missing.flatMap(({ address }) => ports.map((port) => joinHostPort(address, port)));
    if (next >= all.length) next = 0;
    try {
      if (all.length === 0) return await platform.blobs.delete(FILES.recall);
      await lan.seek(all.slice(next, (next += CALLED_AT_ONCE)));
    } catch (error) {
      if (!isStopped) log.warn("failed to call the agents of the backup, will retry", { error });
    }
    if (!isStopped) timer = timers.after(Math.min(PAUSE_MS_MAX, FIRST_PAUSE_MS + 500 * rounds++), () => void round());
  };
  return {
    started: () => void (timer = timers.after(0, () => void round())),
    stop() {
      isStopped = true;
      timers.cancel(timer);
    },
  };
}

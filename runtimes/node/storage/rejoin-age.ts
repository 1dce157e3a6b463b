// `server_rejoin_age_max`: keeps a server that was down for too long from returning with its old data. The file has
// Consul's name and format.
import type { AgentConfig } from "../../../src/config/agent-config.ts";
import type { Blobs } from "../../../src/platform.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { JOIN_AS_NEW } from "../../../src/types/join-as-new.ts";
import { text, utf8 } from "../../../src/util/bytes.ts";
import { formatDuration, nsPerMs } from "../../../src/util/duration.ts";

const FILE = "server_metadata.json";
const RECORD_INTERVAL_MS = 3_600_000;

/** Checks when the server last ran, and then records the time every hour. @throws OperationalError if too long ago. */
export async function trackLastSeen(
  { server, serverRejoinAgeMaxMs: maxMs }: AgentConfig,
  blobs: Blobs,
  warn: (message: string) => void,
): Promise<{ close(): Promise<void> }> {
  const saved = await blobs.read(FILE);
  if (!server || maxMs === 0) {
    // The record would grow old while the server runs, and stop it once the limit is set again.
    if (saved !== null) await blobs.delete(FILE);
    return { close: async () => {} };
  }
  const seconds = saved === null ? undefined : /"last_seen_unix":\s*(\d+)/.exec(text(saved))?.[1];
  if (seconds !== undefined && Date.now() - Number(seconds) * 1000 > maxMs)
    throw new OperationalError(
      "refused",
      `refusing to rejoin: this server has been offline for more than server_rejoin_age_max (${formatDuration(maxMs * nsPerMs)}). ` +
        `To let it join as a new server, ${JOIN_AS_NEW}. To keep its data, delete ${FILE} there instead`,
    );
  const record = (): Promise<void> =>
    blobs
      .write(FILE, utf8(JSON.stringify({ last_seen_unix: Math.floor(Date.now() / 1000) })))
      .catch((error: Error) => warn(`cannot write ${FILE}: ${error.message}`));
  await record();
  const timer = setInterval(record, RECORD_INTERVAL_MS).unref();
  return {
    close() {
      clearInterval(timer);
      return record();
    },
  };
}

// A new leader writes the entries of `config_entries.bootstrap`.
import type { Logger } from "../../agent/telemetry/logger.ts";
import type { AgentConfig } from "../../config/agent-config.ts";
import type { Server } from "../../server/server.ts";
import { OperationalError } from "../../types/error.ts";
import type { ConfigEntryInput } from "../../types/records.ts";
import { logUnobeyed } from "./actions/unobeyed.ts";
import { configEntrySet, judgedConfigEntry, readConfigEntry } from "./endpoints/config-entry.ts";

/** These kinds are checked against the protocols, subsets and providers that other entries define. */
const WRITTEN_LAST: readonly string[] = ["service-router", "ingress-gateway", "service-intentions"];

/** Parses and validates the entries. @throws OperationalError that names the invalid one. */
export function bootstrapEntries({ configEntries }: AgentConfig): ConfigEntryInput[] {
  return configEntries.map((entry, at) => {
    try {
      const read = readConfigEntry(entry);
      // Validation fills in defaults, which are discarded here.
      judgedConfigEntry(read);
      return read;
    } catch (error) {
      throw new OperationalError("invalid-request", `config_entries.bootstrap[${at}]: ${(error as Error).message}`, {
        cause: error,
      });
    }
  });
}

/** Writes the entries that do not exist yet. Only the primary datacenter does this. */
export async function writeBootstrapEntries(
  server: Server,
  entries: readonly ConfigEntryInput[],
  log: Logger,
): Promise<void> {
  if (server.state.isFrozen) return;
  const { isPrimary, primary } = server.federation;
  if (!isPrimary) {
    if (entries.length > 0)
      log.info("config_entries.bootstrap is left to the primary datacenter", { primary: primary.Datacenter });
    return;
  }
  const rank = ({ Kind }: ConfigEntryInput): number => WRITTEN_LAST.indexOf(Kind);
  for (const entry of entries.toSorted((a, b) => rank(a) - rank(b))) {
    try {
      await server.writes.run({ endpoint: configEntrySet, args: { entry, cas: 0 }, token: "", write: null });
      await logUnobeyed(log, entry, server.timers);
    } catch (error) {
      log.error("failed to bootstrap configuration entry", { kind: entry.Kind, name: entry.Name, error });
    }
  }
}

// `config_entries.bootstrap`: entries that a new datacenter begins with.
import type { AgentConfig } from "../../config/agent-config.ts";
import { judgedConfigEntry, readConfigEntry } from "../../endpoint/config-entry.ts";
import type { ConfigEntryInput } from "../../state/command.ts";
import { OperationalError } from "../../types/error.ts";

/** @throws OperationalError that says which one is wrong */
export function bootstrapEntries({ configEntries }: AgentConfig): ConfigEntryInput[] {
  return configEntries.map((entry, at) => {
    try {
      const read = readConfigEntry(entry);
      // What is filled in while it is judged is no part of what is written.
      judgedConfigEntry(read);
      return read;
    } catch (error) {
      throw new OperationalError("invalid-request", `config_entries.bootstrap[${at}]: ${(error as Error).message}`, {
        cause: error,
      });
    }
  });
}

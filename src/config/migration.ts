// The `migration` block: the Consul datacenter that this one replaces. Not in Consul.
import type { RowContext } from "./settings/row.ts";

/** How a server reaches Consul. */
export interface MigrationConfig {
  /** A URL without a path. */
  address: string;
  token: string;
  caFile: string;
  copyIntervalMs: number;
}

const ORIGIN = /^https?:\/\/(?:[\w.-]+|\[[\da-f:.]+\])(?::(\d{1,5}))?$/i;
const PORT_MAX = 65_535;
const INTERVAL = "migration.copy_interval";
const INTERVAL_MIN_MS = 1000;

/** Returns the block, or null if it is absent. Adds any errors to the reader. */
export function migrationOf({ reader }: RowContext): MigrationConfig | null {
  const address = reader.string("migration.consul_address").trim().replace(/\/$/, "");
  const token = reader.string("migration.consul_token").trim();
  const caFile = reader.string("migration.consul_ca_file");
  const copyIntervalMs = reader.atLeast(INTERVAL, reader.durationMs(INTERVAL), INTERVAL_MIN_MS);
  if (address === "" && token === "" && caFile === "") return null;
  const origin = ORIGIN.exec(address);
  // The address is not quoted, because a wrong one may contain a password.
  if (origin === null || Number(origin[1]) > PORT_MAX)
    reader.errors.push("migration.consul_address must be a URL without a path, such as http://127.0.0.1:8501");
  else if (caFile !== "" && !/^https/i.test(address))
    reader.errors.push("migration.consul_ca_file needs an https address in migration.consul_address");
  if (/[^\x21-\x7e]/.test(token)) reader.errors.push("migration.consul_token must be printable ASCII without spaces");
  return { address, token, caFile, copyIntervalMs };
}

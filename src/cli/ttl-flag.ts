// The `-ttl` flag of the commands that write a key.
import type { FlagValues } from "../config/flag-parser.ts";
import { parseTtl, TTL_HINT } from "../util/ttl.ts";
import { CliError } from "./cli-error.ts";

/** The TTL in milliseconds, or undefined without the flag. @throws CliError, also for an empty one */
export function ttlMsOf(flags: FlagValues): number | undefined {
  if (!flags.has("ttl")) return undefined;
  const ttlMs = parseTtl(flags.string("ttl"));
  if (ttlMs === null) throw new CliError(`Error! Invalid -ttl ${JSON.stringify(flags.string("ttl"))}: ${TTL_HINT}`);
  return ttlMs;
}

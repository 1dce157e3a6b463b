// The -format flag of commands that print text or JSON.
import type { FlagSpec, FlagValues } from "../config/flag-parser.ts";
import { UsageError } from "./cli-error.ts";

/** The -format flag, which `wantsJson` reads. */
export const formatFlag: FlagSpec = { name: "format", type: "string", usage: '"pretty" (the default) or "json".' };

/**
 * Whether -format asks for JSON. Call it before acting, so that a typo in the flag changes nothing. @throws UsageError
 */
export function wantsJson(flags: FlagValues): boolean {
  const format = flags.string("format", "pretty");
  if (format !== "pretty" && format !== "json")
    throw new UsageError(`Unknown format "${format}": use "pretty" or "json"`);
  return format === "json";
}

// Booleans in flags, variables and parameters, as Consul reads them.

/** Parses a boolean like Go's `strconv.ParseBool`. Returns null if it is invalid. */
export function parseBool(text: string): boolean | null {
  if (/^(1|t|T|true|TRUE|True)$/.test(text)) return true;
  if (/^(0|f|F|false|FALSE|False)$/.test(text)) return false;
  return null;
}

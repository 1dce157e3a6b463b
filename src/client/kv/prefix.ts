// Refuses the prefixes that an empty ID leaves behind. A path has no repeated slashes, so `tenants/${id}/` would
// otherwise name every tenant.
import { ClientError } from "../transport.ts";

/** Returns the prefix. @throws ClientError if it ends in "//" */
export function checkedPrefix(prefix: string): string {
  if (!prefix.endsWith("//")) return prefix;
  const message = `the prefix ${JSON.stringify(prefix)} ends in "//": fill in its empty part, or end it in one slash`;
  throw new ClientError(0, "", message);
}

/** For a call that destroys what is below the prefix. @throws ClientError also for "/", which would name every key */
export function doomedPrefix(prefix: string): string {
  if (prefix !== "/") return checkedPrefix(prefix);
  throw new ClientError(0, "", 'the prefix "/" names no folder: fill in its empty part, or pass "" for all keys');
}

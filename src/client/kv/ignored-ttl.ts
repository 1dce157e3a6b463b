// Untyped code may ask for a TTL as it would of another store, with an option such as `ttl`. That would be ignored, and
// the key would last for ever, so it is refused. Units differ between stores, so its meaning is not guessed.
import { isTtlName } from "../../util/ttl-names.ts";
import { ClientError } from "../transport.ts";

/** @param own the option that works. @throws ClientError if another one asks for a TTL in its place */
export function refuseIgnoredTtl(options: unknown, own = "ttlMs", unit = "milliseconds"): void {
  const given = (options ?? {}) as Record<string, unknown>;
  // Redis's clients take a TTL as further arguments.
  const name =
    typeof given === "object"
      ? !given[own] &&
        Object.keys(given).find((each) => each !== own && (given[each] ?? null) !== null && isTtlName(each))
      : String(given);
  if (name) throw new ClientError(0, "", `the option ${name} would not make the key expire: use ${own}, in ${unit}`);
}

// The `witness` block: a third Raft voter for a two-server datacenter, hosted in a Durable Object. Not in Consul.
import { quote } from "../util/quote.ts";
import type { SettingReader } from "./setting-reader.ts";

/** Where the witness is, and the secret of its Worker. */
export interface WitnessConfig {
  address: string;
  token: string;
}

const ORIGIN = /^(https?):\/\/([^/?#@\s]+)\/?$/i;
const LOOPBACK = /^(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d+)?$/i;
/** The path between the Worker's address and the datacenter name. */
export const WITNESS_PREFIX = "/witness/";

/** Returns the configured witness with this datacenter's full URL, adding any errors to the reader. */
export function witnessOf(reader: SettingReader, datacenter: string): WitnessConfig | null {
  const [address, token] = [reader.string("witness.address").trim(), reader.string("witness.token").trim()];
  if (address === "") {
    if (token !== "") reader.errors.push("witness.token is set, but witness.address is not");
    return null;
  }
  const [, scheme = "", host = ""] = ORIGIN.exec(address) ?? [];
  const where = `witness.address ${quote(address)}`;
  if (scheme === "") reader.errors.push(`${where} must be https://host[:port]`);
  else if (scheme.toLowerCase() === "http" && !LOOPBACK.test(host))
    reader.errors.push(
      `${where}: the token would be sent unencrypted; plain http is only allowed on loopback, use https`,
    );
  if (/[^\x21-\x7e]/.test(token)) reader.errors.push("witness.token must be printable ASCII without spaces");
  return { address: `${scheme}://${host}`.toLowerCase() + WITNESS_PREFIX + datacenter, token };
}

// The `witness` block: a third Raft voter for a two-server datacenter, hosted in a Durable Object. Not in Consul.
import { quote } from "../util/quote.ts";
import { originFault, originOf } from "./remote-datacenters.ts";
import type { SettingReader } from "./setting-reader.ts";
import { WITNESS_PREFIX } from "./witness-path.ts";

/** Where the witness is, and the secret of its Worker. */
export interface WitnessConfig {
  address: string;
  token: string;
}

/** Returns the configured witness with this datacenter's full URL, adding any errors to the reader. */
export function witnessOf(reader: SettingReader, datacenter: string): WitnessConfig | null {
  const address = reader.string("witness.address").trim();
  const token = reader.string("witness.token").trim();
  if (address === "") {
    if (token !== "") reader.errors.push("witness.token is set, but witness.address is not");
    return null;
  }
  const fault = originFault(`witness.address ${quote(address)}`, address);
  if (fault !== null) reader.errors.push(fault);
  if (/[^\x21-\x7e]/.test(token)) reader.errors.push("witness.token must be printable ASCII without spaces");
  return { address: (originOf(address) ?? "") + WITNESS_PREFIX + datacenter, token };
}

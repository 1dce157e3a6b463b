// Settings for datacenters reached through a gateway instead of gossip (`remote_datacenters`), and for this
// datacenter's own gateway (`ports.gateway`, `gateway_token`). Not in Consul.
import { quote } from "../util/quote.ts";
import type { RawObject } from "./syntax/raw-value.ts";
import type { RowContext } from "./settings/row.ts";

/** A datacenter that is reached only through its gateway. Not in Consul. */
export interface RemoteDatacenter {
  name: string;
  /** `https://host[:port]`. */
  address: string;
  /** The token to present to its gateway, or "" for none. */
  token: string;
  /** The datacenter sleeps when idle, as on Cloudflare, so it is polled only occasionally. */
  sleeps?: boolean;
}

const KEYS: ReadonlySet<string> = new Set(["name", "address", "token", "sleeps"]);
/** A token must be valid in a header and too long to guess. */
const TOKEN = /^[\x21-\x7e]+$/;
const TOKEN_LENGTH_MIN = 16;

/** Parses `remote_datacenters`, adding any errors to the reader. */
export function remoteDatacenters(blocks: readonly RawObject[], { reader }: RowContext): RemoteDatacenter[] {
  return blocks.map((raw, at) => {
    const { name, address, token, sleeps, faults } = fields(raw);
    const where = `remote_datacenters[${at}]`;
    if (!/^[a-z0-9_-]+$/.test(name)) faults.push(`name ${quote(name)} is not a valid datacenter name`);
    const origin = originOf(address);
    if (origin === null) faults.push(`address ${quote(address)} must be https://host[:port] or http://host[:port]`);
    if (token !== "") faults.push(...tokenFaults("token", token));
    reader.errors.push(...faults.map((fault) => `${where}: ${fault}`));
    return { name, address: origin ?? address, token, ...(sleeps ? { sleeps } : {}) };
  });
}

function fields(raw: RawObject): RemoteDatacenter & { sleeps: boolean; faults: string[] } {
  const found = { name: "", address: "", token: "", sleeps: false, faults: [] as string[] };
  for (const [key, value] of Object.entries(raw)) {
    const field = key.toLowerCase();
    if (!KEYS.has(field)) found.faults.push(`unknown key ${quote(key)}`);
    else if (field === "sleeps") {
      if (typeof value === "boolean") found.sleeps = value;
      else found.faults.push("sleeps must be true or false");
    } else if (typeof value !== "string") found.faults.push(`${field} must be a string`);
    else found[field as "name" | "address" | "token"] = value.trim();
  }
  found.name = found.name.toLowerCase();
  return found;
}

/** Normalises an address to `http(s)://host[:port]`. Returns null if it has any other form. */
export function originOf(address: string): string | null {
  const parts = /^(https?):\/\/([^/?#@\s]+)\/?$/i.exec(address);
  return parts === null ? null : `${(parts[1] as string).toLowerCase()}://${(parts[2] as string).toLowerCase()}`;
}

/** Returns what is wrong with the token of a gateway. */
export function tokenFaults(key: string, token: string): string[] {
  if (!TOKEN.test(token)) return [`${key} must be printable ASCII without spaces`];
  return token.length < TOKEN_LENGTH_MIN ? [`${key} must have ${TOKEN_LENGTH_MIN} characters or more`] : [];
}

/** Checks an address to which a token will be sent. Returns the error, which starts with `where`, or null. */
export function originFault(where: string, address: string): string | null {
  const origin = originOf(address);
  if (origin === null) return `${where} must be https://host[:port]`;
  if (/^https:|^http:\/\/(?:localhost|127(?:\.\d{1,3}){3}|\[::1\])(?::\d+)?$/.test(origin)) return null;
  return `${where}: the token would be sent unencrypted; plain http is only allowed on loopback, use https`;
}

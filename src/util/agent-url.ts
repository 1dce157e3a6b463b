// What an agent's address and CONSUL_HTTP_SSL mean together, for all that reads the environment.
import { parseBool } from "./parse-bool.ts";

/**
 * True for an address that must mean HTTPS without saying so: port 443 with no scheme, and Cloudflare's own domains.
 * Any other name may be a Consul that speaks plain HTTP, also on port 80.
 */
export const impliesTls = (address: string): boolean =>
  /^(?:[^/]*:443|(?:http:\/\/)?[^/:]*\.(?:workers|pages)\.dev\.?)(?:\/|$)/i.test(address);

/**
 * @param given `host:port`, or a URL with `http://`, `https://` or `unix://`. Default: the local agent.
 * @param ssl the value of CONSUL_HTTP_SSL
 * @throws TypeError if either is invalid
 */
export function agentUrl(given: string | undefined, ssl: string | undefined): { url: string; unixSocket?: string } {
  const asksForTls = parseBool(ssl || "false");
  if (asksForTls === null) throw new TypeError(`Could not parse CONSUL_HTTP_SSL: "${ssl}" is not a boolean`);
  const [, named = "http", rest = ""] = /^(?:([^:/]*):\/\/)?(.*)/s.exec(given || "127.0.0.1:8500")!;
  const scheme = named.toLowerCase();
  // Each of them turns TLS on, and none turns it off.
  const start = asksForTls || scheme === "https" || impliesTls(given ?? "") ? "https://" : "http://";
  if (scheme === "http" || scheme === "https") return { url: start + rest.replace(/^(?=:\d)/, "127.0.0.1") };
  if (scheme !== "unix") throw new TypeError(`Unknown protocol scheme: ${scheme}`);
  if (rest === "") throw new TypeError("unix:// needs a path");
  return { url: `${start}localhost`, unixSocket: rest };
}

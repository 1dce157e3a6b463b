// Picks a request's proxy from HTTP_PROXY, HTTPS_PROXY and NO_PROXY. Follows Go's rules, as Consul's checks do:
// https://pkg.go.dev/golang.org/x/net/http/httpproxy#Config. Loopback requests are never proxied.
import { networkContains, parseCidr, parseIp } from "../../../src/util/ip-address.ts";

/** Variables by name, such as `process.env`. */
export type EnvironmentVariables = Readonly<Record<string, string | undefined>>;

/** Options for every pool of `node:http`. With NODE_USE_ENV_PROXY, Deno would otherwise apply the proxy to it. */
export const NO_RUNTIME_PROXY: object = { proxyEnv: {} };

const LOOPBACK = ["127.0.0.0/8", "::1/128"].map((text) => parseCidr(text)!);

const variable = (environment: EnvironmentVariables, name: string): string =>
  environment[name] || environment[name.toLowerCase()] || "";

/** Returns the proxy for a URL, or null to connect directly. @throws Error if the proxy setting is unusable. */
export function proxyFor(url: URL, environment: EnvironmentVariables): URL | null {
  const name = url.protocol === "https:" ? "HTTPS_PROXY" : "HTTP_PROXY";
  const value = variable(environment, name);
  if (value === "" || isDirect(url, environment)) return null;
  let proxy: URL;
  try {
    proxy = new URL(/^[a-z\d]+:\/\//i.test(value) ? value : `http://${value}`);
  } catch {
    throw new Error(`${name} must be a proxy address, such as http://10.0.0.1:3128`);
  }
  if (proxy.protocol === "http:" || proxy.protocol === "https:") return proxy;
  throw new Error(`${name} uses the proxy scheme "${proxy.protocol.slice(0, -1)}": only http and https are supported`);
}

/** True for loopback, and for a match in NO_PROXY: `*`, a network, or an address or domain with an optional port. */
export function isDirect(url: URL, environment: EnvironmentVariables): boolean {
  const host = url.hostname.replace(/^\[(.*)\]$/, "$1").replace(/\.$/, "");
  const port = url.port || (url.protocol === "https:" ? "443" : "80");
  const ip = parseIp(host);
  if (host === "localhost" || (ip !== null && LOOPBACK.some((network) => networkContains(network, ip)))) return true;
  return variable(environment, "NO_PROXY")
    .toLowerCase()
    .split(",")
    .map((entry) => entry.trim())
    .some((entry) => {
      if (entry === "*") return true;
      const network = parseCidr(entry);
      if (network !== null) return ip !== null && networkContains(network, ip);
      const [, bracketed, plain, only] = /^(?:\[([^\]]*)\]|([^:]*))(?::(\d+))?$/.exec(entry) ?? [];
      const place = bracketed ?? plain ?? entry;
      if (place === "" || (only !== undefined && only !== port)) return false;
      const address = parseIp(place);
      if (address !== null)
        return ip !== null && networkContains({ network: address, prefixBits: 8 * address.bytes.length }, ip);
      // ".a.b" and "*.a.b" match only subdomains of a.b. "a.b" also matches itself.
      const below = place.replace(/^\*?\.?/, ".");
      return host.endsWith(below) || (place === below.slice(1) && host === place);
    });
}

// `provider=hcloud`: running Hetzner Cloud servers that match a label selector. https://docs.hetzner.cloud/
import { join } from "node:path";
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { type CloudHost, fail } from "./cloud-host.ts";
import { allPages, encodeFields, fetchJson } from "./requests.ts";

interface HcloudServer {
  location?: { name: string };
  /** Older versions of the API have the location here. */
  datacenter?: { location?: { name: string } };
  private_net?: { ip: string }[];
  public_net?: Record<"ipv4" | "ipv6", { ip: string; blocked?: boolean } | null>;
}
interface ServerPage {
  servers?: HcloudServer[];
  meta?: { pagination?: { next_page: number | null } };
}

/** Lists one address for each matching server. */
export async function hcloudAddresses(host: CloudHost, query: CloudQuery): Promise<(string | undefined)[]> {
  const token = query.api_token || host.env["HCLOUD_TOKEN"] || (await cliToken(host));
  if (!token) fail("no Hetzner Cloud token: set api_token or HCLOUD_TOKEN");
  const api = (host.env["HCLOUD_ENDPOINT"] || "https://api.hetzner.cloud/v1").replace(/\/$/, "");
  const { label_selector, location, address_type } = query;
  const servers = await allPages(async (page) => {
    const url = `${api}/servers?${encodeFields({ label_selector, status: "running", per_page: "50", page })}`;
    const reply = await fetchJson<ServerPage>(host, { url, headers: { authorization: `Bearer ${token}` } });
    return { items: reply.servers ?? [], next: reply.meta?.pagination?.next_page?.toString() };
  });
  return servers
    .filter((server) => !location || (server.location ?? server.datacenter?.location)?.name === location)
    .map((server) => addressOf(server, address_type || "private_v4"));
}

function addressOf(server: HcloudServer, type: string): string | undefined {
  if (type === "private_v4") return server.private_net?.[0]?.ip;
  const address = server.public_net?.[type === "public_v4" ? "ipv4" : "ipv6"];
  // For IPv6 the API returns a /64 network. The server uses its first address.
  return address?.blocked ? undefined : address?.ip.replace(/::\/64$/, "::1");
}

/** Reads the active context's token from the file that `hcloud context create` writes. */
async function cliToken(host: CloudHost): Promise<string | undefined> {
  const text = (await host.readFile(host.env["HCLOUD_CONFIG"] || join(host.home, ".config/hcloud/cli.toml"))) ?? "";
  const [head = "", ...contexts] = text.split(/^\s*\[\[contexts\]\]/m);
  const get = (section: string, key: string): string | undefined =>
    new RegExp(`^\\s*${key}\\s*=\\s*(["'])(.*?)\\1`, "m").exec(section)?.[2];
  const active = host.env["HCLOUD_CONTEXT"] || get(head, "active_context");
  return get(contexts.find((context) => get(context, "name") === active) ?? "", "token");
}

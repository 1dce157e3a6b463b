// `provider=digitalocean`: droplets that have a tag. https://docs.digitalocean.com/reference/api/
import { join } from "node:path";
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { type CloudHost, fail } from "./cloud-host.ts";
import { allPages, encodeFields, fetchJson } from "./requests.ts";
import { parseYaml } from "./yaml.ts";

interface DropletPage {
  droplets?: { region?: { slug: string }; networks?: { v4?: { type: string; ip_address: string }[] } }[];
  links?: { pages?: { next?: string } };
}
interface DoctlConfig {
  context?: string;
  "access-token"?: string;
  "auth-contexts"?: Record<string, string>;
}

/** Lists the private address of each matching droplet. */
export async function dropletAddresses(host: CloudHost, query: CloudQuery): Promise<(string | undefined)[]> {
  const { env } = host;
  const token =
    query.api_token || env["DIGITALOCEAN_ACCESS_TOKEN"] || env["DIGITALOCEAN_TOKEN"] || (await doctlToken(host));
  if (!token) fail("no DigitalOcean token: set api_token or DIGITALOCEAN_ACCESS_TOKEN");
  const api = (env["DIGITALOCEAN_API_URL"] || "https://api.digitalocean.com").replace(/\/$/, "");
  const droplets = await allPages(async (page = "1") => {
    const url = `${api}/v2/droplets?${encodeFields({ tag_name: query.tag_name, per_page: "200", page })}`;
    const reply = await fetchJson<DropletPage>(host, { url, headers: { authorization: `Bearer ${token}` } });
    return { items: reply.droplets ?? [], next: reply.links?.pages?.next && String(Number(page) + 1) };
  });
  return droplets
    .filter(({ region }) => !query.region || region?.slug === query.region)
    .map(({ networks }) => networks?.v4?.find(({ type }) => type === "private")?.ip_address);
}

async function doctlToken(host: CloudHost): Promise<string | undefined> {
  const path = join(host.env["XDG_CONFIG_HOME"] || join(host.home, ".config"), "doctl/config.yaml");
  const config = parseYaml<DoctlConfig>((await host.readFile(path)) ?? "", path);
  const context = host.env["DIGITALOCEAN_CONTEXT"] || config.context || "default";
  return context === "default" ? config["access-token"] : config["auth-contexts"]?.[context];
}

// `provider=azure`: network interfaces that have a tag, or that belong to a scale set.
// https://learn.microsoft.com/rest/api/virtualnetwork/network-interfaces/list-all
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { azureToken, azureVariable } from "./azure-credentials.ts";
import { type CloudHost, fail } from "./cloud-host.ts";
import { allPages, fetchJson } from "./requests.ts";

interface InterfacePage {
  value?: {
    tags?: Record<string, string>;
    properties?: { ipConfigurations?: { properties?: { privateIPAddress?: string } }[] };
  }[];
  nextLink?: string;
}

/** Lists the private addresses of the matching interfaces. */
export async function azureAddresses(host: CloudHost, query: CloudQuery): Promise<(string | undefined)[]> {
  const subscription = query.subscription_id || azureVariable(host, "SUBSCRIPTION_ID");
  if (!subscription) fail("no Azure subscription: set subscription_id or ARM_SUBSCRIPTION_ID");
  const origin = managementOrigin(host.env["AZURE_AUTHORITY_HOST"] ?? "");
  const headers = { authorization: `Bearer ${await azureToken(host, query, origin)}` };
  const first = `${origin}/subscriptions/${encodeURIComponent(subscription)}/${listPath(query)}`;
  const interfaces = await allPages(async (url = first) => {
    if (new URL(url).origin !== origin) fail("the next page is on another host, which must not get the token");
    const page = await fetchJson<InterfacePage>(host, { url, headers });
    return { items: page.value ?? [], next: page.nextLink };
  });
  return interfaces
    .filter(({ tags }) => !query.tag_name || tags?.[query.tag_name] === query.tag_value)
    .flatMap(({ properties }) => properties?.ipConfigurations ?? [])
    .map(({ properties }) => properties?.privateIPAddress);
}

/** Each national cloud has its own login host and API. */
function managementOrigin(authority: string): string {
  if (/\.us\/?$/.test(authority)) return "https://management.usgovcloudapi.net";
  return /\.cn\/?$/.test(authority) ? "https://management.chinacloudapi.cn" : "https://management.azure.com";
}

function listPath({ resource_group: group, vm_scale_set: set }: CloudQuery): string {
  if (!group || !set) return "providers/Microsoft.Network/networkInterfaces?api-version=2023-09-01";
  const scaleSets = `resourceGroups/${encodeURIComponent(group)}/providers/Microsoft.Compute/virtualMachineScaleSets`;
  return `${scaleSets}/${encodeURIComponent(set)}/networkInterfaces?api-version=2018-10-01`;
}

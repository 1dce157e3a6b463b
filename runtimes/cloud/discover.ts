// Cloud auto-join: asks a cloud for the addresses of the machines that match a query.
import type { CloudProvider, CloudQuery } from "../../src/config/cloud-join.ts";
import { OperationalError } from "../../src/types/error.ts";
import { type CloudHost, fail } from "./cloud-host.ts";

type Provider = (host: CloudHost, query: CloudQuery) => Promise<(string | undefined)[]>;

const PROVIDERS: Record<CloudProvider, () => Promise<Provider>> = {
  aws: async () => (await import("./aws.ts")).awsAddresses,
  azure: async () => (await import("./azure.ts")).azureAddresses,
  digitalocean: async () => (await import("./digitalocean.ts")).dropletAddresses,
  gce: async () => (await import("./gce.ts")).gceAddresses,
  hcloud: async () => (await import("./hcloud.ts")).hcloudAddresses,
  k8s: async () => (await import("./k8s.ts")).podAddresses,
};

/** Returns IP addresses, which may have a port. @throws OperationalError whose message has no secrets. */
export async function discover(host: CloudHost, query: CloudQuery): Promise<string[]> {
  const provider = await PROVIDERS[query.provider as CloudProvider]();
  try {
    const found = await provider(host, query);
    return [...new Set(found.filter((address): address is string => typeof address === "string" && address !== ""))];
  } catch (error) {
    if (error instanceof OperationalError) throw error;
    // The runtime's own errors may quote the offending value.
    return fail(`a credentials file or a reply has an unexpected structure (${(error as Error).name})`);
  }
}

// `provider=gce`: Compute Engine instances that have a network tag or a label.
// https://cloud.google.com/compute/docs/reference/rest/v1/instances/aggregatedList
import { RE2JS } from "re2js";
import type { CloudQuery } from "../../src/config/cloud-join.ts";
import { googleToken, metadataRequest, readGoogleCredentials } from "./gce-credentials.ts";
import { type CloudHost, fail } from "./cloud-host.ts";
import { allPages, encodeFields, fetchJson, fetchText } from "./requests.ts";

interface Instance {
  status?: string;
  tags?: { items?: string[] };
  labels?: Record<string, string>;
  networkInterfaces?: { networkIP?: string }[];
}
interface InstancePage {
  /** Keyed by `zones/<name>`. */
  items?: Record<string, { instances?: Instance[] }>;
  nextPageToken?: string;
}

/** Whole instances are large, and their metadata may contain secrets. */
const FIELDS = "nextPageToken,items/*/instances(status,tags/items,labels,networkInterfaces/networkIP)";

/** Lists the private address of each matching instance. One list covers all zones. */
export async function gceAddresses(host: CloudHost, query: CloudQuery): Promise<(string | undefined)[]> {
  const zones = zonePattern(query.zone_pattern || ".*");
  const file = await readGoogleCredentials(host, query.credentials_file);
  const project =
    query.project_name ||
    host.env["GOOGLE_CLOUD_PROJECT"] ||
    (await fetchText(host, metadataRequest(host, "project/project-id")).catch(
      ({ message }: Error) => file?.project_id ?? fail(`no Google project: set project_name (${message})`),
    ));
  const headers: Record<string, string> = { authorization: `Bearer ${await googleToken(host, file)}` };
  if (file?.quota_project_id) headers["x-goog-user-project"] = file.quota_project_id;
  const api = host.env["CLOUDSDK_API_ENDPOINT_OVERRIDES_COMPUTE"] || "https://compute.googleapis.com/compute/v1";
  const list = `${api.replace(/\/$/, "")}/projects/${encodeURIComponent(project)}/aggregated/instances`;
  const instances = await allPages(async (pageToken) => {
    const url = `${list}?${encodeFields({ returnPartialSuccess: "true", fields: FIELDS, pageToken })}`;
    const page = await fetchJson<InstancePage>(host, { url, headers });
    const wanted = Object.entries(page.items ?? {}).filter(([scope]) => zones.matches(scope.replace("zones/", "")));
    return { items: wanted.flatMap(([, zone]) => zone.instances ?? []), next: page.nextPageToken };
  });
  return instances
    .filter(({ status }) => status === "RUNNING")
    .filter(({ tags }) => !query.tag_value || tags?.items?.includes(query.tag_value))
    .filter(({ labels }) => !query.label_key || labels?.[query.label_key] === query.label_value)
    .map(({ networkInterfaces }) => networkInterfaces?.[0]?.networkIP);
}

function zonePattern(pattern: string): RE2JS {
  try {
    return RE2JS.compile(pattern);
  } catch (error) {
    return fail(`zone_pattern: ${(error as Error).message}`);
  }
}

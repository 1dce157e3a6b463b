// Parses and validates cloud auto-join entries, such as `provider=aws tag_key=role tag_value="consul server"`.
// Messages never quote a value, because it may be a secret.
// https://developer.hashicorp.com/consul/docs/deploy/server/cloud-auto-join
import { eitherOf, nearest } from "../util/did-you-mean.ts";
import type { AgentConfig } from "./config-types.ts";
import { hidden, hidePasswords } from "../util/secrets.ts";
import { isSecret } from "./definitions/definition-display.ts";

/** The keys and values of one entry. */
export type CloudQuery = Readonly<Record<string, string | undefined>>;
/** The clouds that can be asked for addresses. */
export type CloudProvider = "aws" | "azure" | "digitalocean" | "gce" | "hcloud" | "k8s";

interface ProviderRules {
  /** Keys that select machines. One of these groups is required. Keys joined by `+` must appear together. */
  readonly selectors: string;
  readonly optional: string;
}

const PROVIDERS: Record<CloudProvider, ProviderRules> = {
  aws: {
    selectors: "tag_key+tag_value",
    optional: "access_key_id+secret_access_key session_token region addr_type service ecs_cluster ecs_family endpoint",
  },
  azure: {
    selectors: "tag_name+tag_value resource_group+vm_scale_set",
    optional: "tenant_id client_id subscription_id secret_access_key msft_telemetry_opt_in",
  },
  digitalocean: { selectors: "tag_name", optional: "region api_token" },
  gce: { selectors: "tag_value label_key+label_value", optional: "project_name zone_pattern credentials_file" },
  hcloud: { selectors: "", optional: "label_selector location address_type api_token" },
  k8s: { selectors: "", optional: "kubeconfig namespace label_selector field_selector host_network" },
};
const ADDRESS_TYPES = ["private_v4", "public_v4", "public_v6"];
const CHOICES = { addr_type: ADDRESS_TYPES, address_type: ADDRESS_TYPES, service: ["ec2", "ecs"] };

const PAIR = /\s*("?)([\w-]+)\1\s*=\s*("(?:[^"\\]|\\.)*"|'[^']*'|[^\s="][^\s=]*)(?:\s+|$)/gy;

/** Tells an auto-join entry from an address or a URL. */
export const isCloudEntry = (entry: string): boolean => entry.includes("=") && !/^https?:/i.test(entry);

/** Returns an entry's keys and values, or the reason why it is invalid. */
export function parseCloudEntry(entry: string): CloudQuery | string {
  const pairs = new Map<string, string>();
  let end = 0;
  for (const [whole, , key = "", written = ""] of entry.matchAll(PAIR)) {
    if (pairs.has(key)) return `${key} is given twice`;
    const value = unquote(written);
    if (value === null) return `${key} has an invalid escape; write a backslash as \\\\`;
    pairs.set(key, value);
    end += whole.length;
  }
  if (end < entry.length)
    return `expected key=value at character ${end + 1}; put double quotes around a value that is empty or has a space or =`;
  const query = Object.fromEntries(pairs);
  return keysFault(query) ?? valuesFault(query) ?? query;
}

/** Returns a join address for display. As in Consul, it hides the value of any key that sounds like a secret. */
export function hideJoinSecrets(entry: string): string {
  if (!isCloudEntry(entry)) return hidePasswords(entry);
  const pairs = Array.from(entry.matchAll(PAIR), ([, , key = "", value = ""]) =>
    isSecret(key) || value.includes("@") ? `${key}=${hidden}` : `${key}=${value}`,
  );
  return pairs.join(" ") || hidden;
}

/** The settings that accept auto-join entries, with their values. */
export function joinLists(config: AgentConfig): [setting: string, entries: readonly string[]][] {
  return [
    ["retry_join", config.retryJoin.addresses],
    ["retry_join_wan", config.retryJoinWan.addresses],
    ["auto_config.server_addresses", config.enrolment.mode === "auto_config" ? config.enrolment.serverAddresses : []],
  ];
}

/** Appends an error for each invalid entry. */
export function cloudJoinRules(config: AgentConfig, errors: string[]): void {
  for (const [setting, entries] of joinLists(config))
    for (const [at, entry] of entries.entries()) {
      const parsed = isCloudEntry(entry) ? parseCloudEntry(entry) : null;
      if (typeof parsed === "string") errors.push(`${setting}[${at}]: ${parsed}`);
    }
}

function unquote(written: string): string | null {
  if (!written.startsWith('"')) return written.replace(/^'(.*)'$/s, "$1");
  try {
    return JSON.parse(written) as string;
  } catch {
    return null;
  }
}

function keysFault({ provider = "", ...query }: CloudQuery): string | null {
  if (!Object.hasOwn(PROVIDERS, provider))
    return `provider must be ${eitherOf(Object.keys(PROVIDERS))}; on other clouds, list addresses or a DNS name`;
  const { selectors, optional } = PROVIDERS[provider as CloudProvider];
  const groupsIn = (text: string): string[][] => (text.match(/\S+/g) ?? []).map((group) => group.split("+"));
  const groups = groupsIn(`${selectors} ${optional}`);
  const known = groups.flat();
  const unknown = Object.keys(query).find((key) => !known.includes(key));
  if (unknown !== undefined) {
    const close = nearest(unknown, known);
    return `provider=${provider} has no key ${unknown}; use ${eitherOf(close.length > 0 ? close : known)}`;
  }
  // An AWS tag may have an empty value.
  const has = (key: string): boolean => (provider === "aws" && key === "tag_value" ? key in query : !!query[key]);
  const partial = groups.find((group) => group.some(has) && !group.every(has));
  if (partial !== undefined) return `${partial.join(" and ")} must be given together`;
  if (selectors === "" || groupsIn(selectors).some((group) => group.every(has))) return null;
  return `provider=${provider} needs ${selectors.replaceAll(" ", ", or ").replaceAll("+", " and ")}`;
}

function valuesFault(query: CloudQuery): string | null {
  for (const [key, choices] of Object.entries(CHOICES))
    if (query[key] && !choices.includes(query[key])) return `${key} must be ${eitherOf(choices)}`;
  if (!/^(?:[01tf]|true|false|)$/i.test(query.host_network ?? "")) return "host_network must be true or false";
  if (query.endpoint && !/^https?:\/\/[^\s/]/.test(query.endpoint))
    return "endpoint must be an http:// or https:// URL";
  if (query.tag_name && query.vm_scale_set) return "use either tag_name or vm_scale_set, not both";
  if (query.service === "ecs")
    return query.addr_type?.startsWith("public") ? "service=ecs supports only addr_type=private_v4" : null;
  return query.ecs_cluster || query.ecs_family ? "ecs_cluster and ecs_family need service=ecs" : null;
}

// Names the operator's settings that an adoption overrides, or that stay but no longer do what they did.
import { configKeys } from "../../../config/schema.ts";
import type { OwnFiles } from "./own-files.ts";

const LACK_KEYS = "the agents there lack the new keys, so no join succeeds. Remove it.";
const BY_INVITATION = "its client agents lack the new keys. Join them by invitation.";
const NO_SUCH_TOKEN = "no token has this secret, so whatever uses it is refused. Remove it.";
const REPLACES_TOKEN = "it takes the place of the token that init has made. Remove it.";
const REPLACES_CERTIFICATE = "it takes the place of the agent CA's certificate, which other agents expect. Remove it.";
const CALLERS_NEED_TOKENS = "calls from other datacenters now need a token of this one.";

/** What becomes of a setting under ACLs, mutual TLS and a new gossip key. A test makes every setting a decision. */
export const AT_RISK: ReadonlyMap<string, string> = new Map([
  ["retry_join", LACK_KEYS],
  ["retry_join_wan", LACK_KEYS],
  ["auto_encrypt.allow_tls", BY_INVITATION],
  ["auto_config.authorization.enabled", BY_INVITATION],
  ["acl.tokens.default", NO_SUCH_TOKEN],
  ["acl.tokens.config_file_service_registration", NO_SUCH_TOKEN],
  ["acl.tokens.initial_management", REPLACES_TOKEN],
  ["acl.tokens.agent", REPLACES_TOKEN],
  ["acl.tokens.dns", REPLACES_TOKEN],
  ["tls.defaults.cert_file", REPLACES_CERTIFICATE],
  ["tls.internal_rpc.cert_file", REPLACES_CERTIFICATE],
  ["tls.internal_rpc.ca_file", "it takes the place of the agent CA, which signs every agent's certificate. Remove it."],
  ["enable_agent_tls_for_checks", "checks now present a certificate of the agent CA, and trust that CA."],
  ["disable_remote_exec", 'exec fails until the agent token may write the keys under "_rexec".'],
  ["telemetry.prometheus_retention_time", 'Prometheus now needs a token with agent = "read" for this node.'],
  ["ports.gateway", CALLERS_NEED_TOKENS],
  ["gateway_token", CALLERS_NEED_TOKENS],
  ["remote_datacenters", CALLERS_NEED_TOKENS],
]);

/** One line for each. They never show a value, which may be a secret. */
export function settingNotes({ config, given }: OwnFiles): string[] {
  return [...given].flatMap(([path, value]) => {
    if (JSON.stringify(config.settings.get(path)) !== JSON.stringify(value))
      return [`Your ${path} has no effect now, because init.hcl overrides it.`];
    const risk = AT_RISK.get(path);
    const isOff =
      value === (configKeys.get(path)?.default ?? false) || ['""', "[]", "{}"].includes(JSON.stringify(value));
    return risk === undefined || isOff ? [] : [`You have set ${path}: ${risk}`];
  });
}

/** What `-dev` turns on, and the secured agent lacks. Its data does not tell whether the old one had that flag. */
export const extrasOfDev = ({ config }: OwnFiles): string[] =>
  ["ui_config.enabled", "ports.grpc", "enable_debug"].filter(
    (path) => config.settings.get(path) === configKeys.get(path)?.default,
  );

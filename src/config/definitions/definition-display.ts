// Formats service and check definitions for `DebugConfig` in /v1/agent/self, with secrets hidden.
import { parseJson, stringifyJson } from "../../util/json.ts";
import { hidden, hidePasswords, isSecretName } from "../../util/secrets.ts";
import type { ParsedCheck } from "./check-definition.ts";
import { proxyRecord } from "./proxy-definition.ts";
import type { ServiceDefinition } from "./service-definition.ts";

/** True for names of settings that may hold a secret. As in Consul, any "key" counts. */
export const isSecret = (name: string): boolean =>
  name !== "IntroTokenFile" && (/key/i.test(name) || isSecretName(name));

const SECRET_HEADER = /((?:authorization|cookie|-token|-key): *)[^"'\n]+/gi;
const SECRET_FLAG = /^-(?!-?no-)[\w-]*(?:token|secret|password|api-key)$/i;

/** Hides the secrets in a setting's text, which may be JSON, a URL or a command. Other text stays as it is. */
export function hideInText(text: string): string {
  if (!/^\s*(?:\{\s*["']|\[\s*["{[])/.test(text)) return hidePasswords(text);
  try {
    const value = parseJson(text);
    const shown = stringifyJson(hideInJson("", value));
    return shown === stringifyJson(value) ? text : shown;
  } catch {
    return isSecret(text) ? hidden : hidePasswords(text);
  }
}

function hideInJson(label: string, value: unknown): unknown {
  // A boolean is never a secret. A number is one only if its name ends like a secret's: `password` does, but
  // `max_tokens` and `token_ttl` do not.
  if (typeof value === "boolean" || (typeof value === "number" && !/(?:token|secret|key|pass\w*|pwd)$/i.test(label)))
    return value;
  if (isSecret(label) || /auth$/i.test(label)) return hidden;
  if (typeof value === "string") return hideInText(value);
  if (Array.isArray(value)) return value.map((item) => hideInJson("", item));
  if (typeof value !== "object" || value === null) return value;
  const { name, Name, key } = value as Record<string, unknown>;
  // Headers are often pairs of a name and a value.
  const labelOf = (field: string): string => (/^value$/i.test(field) ? String(name ?? Name ?? key) : field);
  return Object.fromEntries(Object.entries(value).map(([field, item]) => [field, hideInJson(labelOf(field), item)]));
}

/** Hides the secrets in the values that an error or a warning quotes. */
export const hideInQuotes = (message: string): string =>
  message.replace(/"((?:[^"\\]|\\.)*)"/g, (_whole, value: string) => `"${hidePasswords(value)}"`);

/** Hides the secrets in a command's arguments, such as `--password x` or `-H "Authorization: x"`. */
export const hideInCommand = (args: readonly string[]): string[] =>
  args.map((arg, at) =>
    SECRET_FLAG.test(args[at - 1] ?? "") ? hidden : hideInText(arg).replace(SECRET_HEADER, `$1${hidden}`),
  );

/** Returns a copy with the strings in secret fields hidden. */
export function hideSecrets(name: string, value: unknown): unknown {
  if (typeof value === "string") return isSecret(name) ? hidden : hideInText(value);
  if (name === "args" && Array.isArray(value) && value.every((arg) => typeof arg === "string"))
    return hideInCommand(value);
  if (Array.isArray(value)) return value.map((item) => hideSecrets(name, item));
  if (typeof value !== "object" || value === null) return value;
  return Object.fromEntries(Object.entries(value).map(([key, item]) => [key, hideSecrets(key, item)]));
}

/** Formats a check, without its id. */
export function checkDisplay(check: ParsedCheck): Record<string, unknown> {
  return {
    AliasNode: check.aliasNode,
    AliasService: check.aliasService,
    Body: hideInText(check.body),
    DeregisterCriticalServiceAfter: check.deregisterCriticalServiceAfter || "0s",
    DisableRedirects: check.disableRedirects,
    DockerContainerID: check.dockerContainerId,
    FailuresBeforeCritical: check.failuresBeforeCritical,
    FailuresBeforeWarning: check.failuresBeforeWarning,
    GRPC: check.grpc,
    GRPCUseTLS: check.grpcUseTls,
    H2PING: check.h2ping,
    H2PingUseTLS: check.h2pingUseTls,
    HTTP: hidePasswords(check.http),
    Header: hideSecrets("Header", check.header),
    Interval: check.interval || "0s",
    Method: check.method,
    Name: check.name,
    Notes: check.notes,
    OSService: check.osService,
    OutputMaxSize: check.outputBytesMax,
    ScriptArgs: hideInCommand(check.args),
    Shell: check.shell,
    Status: check.status,
    SuccessBeforePassing: check.successBeforePassing,
    TCP: check.tcp,
    TCPUseTLS: check.tcpUseTls,
    TLSServerName: check.tlsServerName,
    TLSSkipVerify: check.tlsSkipVerify,
    TTL: check.ttl || "0s",
    Timeout: check.timeout || "0s",
    UDP: check.udp,
  };
}

/** Formats a service with its checks and sidecar. */
export function serviceDisplay(each: ServiceDefinition): Record<string, unknown> {
  const { connect } = each;
  return {
    Kind: each.kind,
    ID: each.id,
    Name: each.name,
    Tags: each.tags,
    Address: each.address,
    TaggedAddresses: each.taggedAddresses ?? {},
    Meta: hideSecrets("Meta", each.meta),
    Port: each.port,
    Ports: each.ports,
    SocketPath: each.socketPath,
    Checks: each.checks.map((check) => ({ ...checkDisplay(check), CheckID: check.id })),
    Weights: each.weights,
    Token: hidden,
    EnableTagOverride: each.enableTagOverride,
    Locality: each.locality === null ? null : { Region: each.locality.region, Zone: each.locality.zone },
    Proxy: each.proxy === null ? null : hideSecrets("Proxy", proxyRecord(each.proxy)),
    Connect:
      connect === null
        ? null
        : {
            Native: connect.native,
            SidecarService: connect.sidecarService === null ? null : serviceDisplay(connect.sidecarService),
          },
  };
}

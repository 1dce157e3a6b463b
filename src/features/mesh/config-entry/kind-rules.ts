// Defaults and validation for each kind of entry, with Consul's error messages where they are known:
// https://developer.hashicorp.com/consul/docs/reference/config-entry. Checks across entries are in
// cross-entry-rules.ts.
import type { ConfigEntryKind } from "../../../types/config-entry-kinds.ts";
import type { UserMap } from "../../../types/records.ts";
import { quote } from "../../../util/quote.ts";
import { checkFields, listed } from "./field-types.ts";
import * as gateways from "./gateway-rules.ts";
import * as intentions from "./intention-rules.ts";
import { configEntryFields } from "./kind-fields.ts";
import * as others from "./mesh-export-jwt-rules.ts";
import type { EntryCheck, EntryFields } from "./rule-helpers.ts";
import * as services from "./service-rules.ts";

/** Fills in Consul's defaults in place, so `entry` must not be shared. @throws Error with Consul's message. */
export function completeEntry(kind: ConfigEntryKind, entry: EntryFields): void {
  const only = ONLY_NAMES[kind];
  if (only !== undefined) {
    if (entry.Name !== "" && entry.Name !== only)
      throw new Error(`invalid name (${quote(entry.Name)}), only ${quote(only)} is supported`);
    entry.Name = only;
  }
  COMPLETE[kind]?.(entry);
}

/** Kinds that allow only one entry, with the name it must have. */
const ONLY_NAMES: Partial<Record<ConfigEntryKind, string>> = { "proxy-defaults": "global", mesh: "mesh" };

/** Validates the entry alone. @throws Error listing every problem. */
export function checkEntry(kind: ConfigEntryKind, entry: EntryFields): void {
  if (entry.Name === "") throw new Error("Name is required");
  const faults = metaFaults(entry["Meta"] as UserMap | undefined);
  checkFields(configEntryFields[kind], entry, "", faults);
  CHECK[kind]?.(entry, faults);
  if (faults.length > 0) throw new Error(listed(faults));
}

const META_PAIRS_MAX = 64;
const META_KEY_MAX = 128;
const META_VALUE_MAX = 512;

function metaFaults(meta: UserMap | undefined): string[] {
  const faults: string[] = [];
  const pairs = Object.entries(meta ?? {});
  if (pairs.length > META_PAIRS_MAX) faults.push(`Meta exceeds maximum element count ${META_PAIRS_MAX}`);
  for (const [key, value] of pairs) {
    if (key.length > META_KEY_MAX) faults.push(`Meta key ${quote(key)} exceeds maximum length ${META_KEY_MAX}`);
    if (value.length > META_VALUE_MAX)
      faults.push(`Meta value for key ${quote(key)} exceeds maximum length ${META_VALUE_MAX}`);
  }
  return faults;
}

const COMPLETE: Partial<Record<ConfigEntryKind, (entry: EntryFields) => void>> = {
  "service-intentions": intentions.completeIntentions,
  "service-router": services.completeRouter,
  "service-splitter": services.completeSplitter,
  "ingress-gateway": gateways.completeIngress,
  "api-gateway": gateways.completeApiGateway,
  "http-route": gateways.completeHttpRoute,
  "tcp-route": gateways.completeTcpRoute,
  "jwt-provider": others.completeJwtProvider,
};

const CHECK: Partial<Record<ConfigEntryKind, EntryCheck>> = {
  "service-defaults": services.checkServiceDefaults,
  "proxy-defaults": services.checkProxyDefaults,
  "service-intentions": intentions.checkIntentions,
  mesh: others.checkMesh,
  "service-router": services.checkRouter,
  "service-splitter": services.checkSplitter,
  "service-resolver": services.checkResolver,
  "ingress-gateway": gateways.checkIngress,
  "terminating-gateway": gateways.checkTerminating,
  "exported-services": others.checkExported,
  "api-gateway": gateways.checkApiGateway,
  "http-route": gateways.checkHttpRoute,
  "tcp-route": gateways.checkTcpRoute,
  "inline-certificate": gateways.checkInlineCertificate,
  "jwt-provider": others.checkJwtProvider,
};

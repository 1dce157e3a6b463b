// The changes that a route or a split makes to headers:
// https://www.envoyproxy.io/docs/envoy/latest/configuration/http/http_conn_man/headers#custom-request-response-headers
import type { HeaderEdits } from "../../../../types/discovery-chain.ts";
import { utf8 } from "../../../../util/bytes.ts";
import { quote } from "../../../../util/quote.ts";
import { type Flavour, isHeaderName, type Warn } from "./envoy-values.ts";
import type { EnvoyJson } from "./source.ts";

/** Envoy's own limits. */
const VALUE_BYTES_MAX = 16_384;
const ADDED_MAX = 1000;

/** The variables that a value may use. Envoy rejects all routes if one has a variable that it does not know. */
const VARIABLES = [
  "(?:DOWNSTREAM_(?:DIRECT_)?REMOTE|DOWNSTREAM_LOCAL|UPSTREAM_LOCAL|UPSTREAM_REMOTE)_(?:ADDRESS(?:_WITHOUT_PORT)?|PORT)",
  "DOWNSTREAM_(?:LOCAL|PEER)_(?:URI_SAN|SUBJECT)",
  "DOWNSTREAM_PEER_(?:ISSUER|SERIAL|FINGERPRINT_256|FINGERPRINT_1|CERT|CERT_V_START|CERT_V_END)",
  "DOWNSTREAM_TLS_(?:SESSION_ID|CIPHER|VERSION)",
  "HOSTNAME|PROTOCOL|REQUESTED_SERVER_NAME|START_TIME|UPSTREAM_HOST|UPSTREAM_CLUSTER",
  "RESPONSE_(?:CODE|CODE_DETAILS|FLAGS)",
  String.raw`START_TIME\((?:%[1-9]?f|%[YmdHMSsFTzZ]|[\w :.+/-])+\)`,
  String.raw`(?:REQ|RESP)\(:?[\w-]+\)`,
];
const PERCENT = new RegExp(`%(?:${VARIABLES.join("|")})%|%%?`, "g");

/** The fields of a route or of a weighted cluster. It is empty if nothing changes. */
export function headerEdits(edits: HeaderEdits, flavour: Flavour, warn: Warn): EnvoyJson {
  const fields: { [field: string]: unknown } = {};
  for (const [field, side] of [
    ["RequestHeaders", "request"],
    ["ResponseHeaders", "response"],
  ] as const) {
    const { Add = {}, Set = {}, Remove = [] } = edits[field] ?? {};
    const changes = [
      ...Object.entries(Add).map(([key, value]) => ({ key, value, action: "APPEND_IF_EXISTS_OR_ADD" })),
      ...Object.entries(Set).map(([key, value]) => ({ key, value, action: "OVERWRITE_IF_EXISTS_OR_ADD" })),
    ];
    if (flavour === "grpc") {
      if (changes.length + Remove.length > 0) warn(field, "is ignored, because gRPC cannot change headers");
      continue;
    }
    const canChange = (name: string, value: string = ""): boolean => {
      const isValid = isHeaderName(name) && !/[\0\r\n]/.test(value) && utf8(escaped(value)).length <= VALUE_BYTES_MAX;
      if (isValid && name.toLowerCase() !== "host") return true;
      warn(field, `leaves ${quote(name)} unchanged, because Envoy refuses that name or its value`);
      return false;
    };
    if (changes.length > ADDED_MAX) warn(field, `adds only its first ${ADDED_MAX} headers`);
    const added = changes.slice(0, ADDED_MAX).filter(({ key, value }) => canChange(key, value));
    const removed = Remove.filter((name) => canChange(name));
    for (const { key, value } of added)
      if (/%[A-Z_]{3,}[(%]/.test(value.replace(PERCENT, (found) => (found === "%" ? found : ""))))
        warn(field, `has an unknown variable in ${quote(key)}, which is sent as plain text`);
    if (removed.length > 0) fields[`${side}_headers_to_remove`] = removed;
    if (added.length > 0)
      fields[`${side}_headers_to_add`] = added.map(({ key, value, action }) => ({
        header: { key, value: escaped(value) },
        append_action: action,
      }));
  }
  return fields;
}

/** Doubles each `%` that is not part of a variable and is not doubled yet. */
const escaped = (value: string): string => value.replace(PERCENT, (found) => (found === "%" ? "%%" : found));

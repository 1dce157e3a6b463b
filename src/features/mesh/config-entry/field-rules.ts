// Constraints on single values in configuration entries, such as enumerations and percentages. The allowed
// values come from https://developer.hashicorp.com/consul/docs/reference/config-entry and, for settings that Consul
// passes to Envoy, from Envoy's documentation.
import { quote } from "../../../util/quote.ts";
import { count, type EntryField, lowerText, text, whole } from "./field-types.ts";

/** Adds a rule to a field. `fault` returns the problem, or null. An absent value is checked as its zero value. */
const ruled = <T>(field: EntryField, fault: (value: T) => string | null): EntryField => ({
  ...field,
  check(value, path, faults) {
    field.check(value, path, faults);
    const said = fault(value as T);
    if (said !== null) faults.push(`${path} ${said}`);
  },
});

/** Drops the rules of a field and its parts, where Consul stores any value of the right type. */
export const unchecked = (field: EntryField): EntryField => ({ ...field, check: () => {} });

/** One of these words, or empty. */
export const oneOf = (field: EntryField, ...words: readonly string[]): EntryField =>
  ruled<string>({ ...field, type: { words: ["", ...words] } }, (value) =>
    value === "" || words.includes(value) ? null : `must be one of ${words.join(", ")}, not ${quote(value)}`,
  );

/** A non-empty string. */
export const required: EntryField = ruled<string>(text, (value) => (value === "" ? "is required" : null));

/** A non-negative integer. Its type is signed in Consul, so the uint32 limit does not apply. */
export const natural: EntryField = ruled<number>(whole, (value) => (value < 0 ? `cannot be negative: ${value}` : null));

/** An integer percentage. */
export const percentage: EntryField = ruled<number>(count, (value) =>
  value > 100 ? `must be between 0 and 100, not ${value}` : null,
);

/** The protocols that a service can use. */
export const PROTOCOLS: readonly string[] = ["tcp", "http", "http2", "grpc"];
/** One of `PROTOCOLS`, converted to lower case. */
export const protocol: EntryField = oneOf(lowerText, ...PROTOCOLS);

/** Selects the gateways used to reach a service in another datacenter. */
export const meshGatewayMode: EntryField = oneOf(text, "none", "local", "remote");

/** Consul's names for TLS versions, oldest first. `TLS_AUTO` means no particular version. */
const TLS_VERSIONS: readonly string[] = ["TLS_AUTO", "TLSv1_0", "TLSv1_1", "TLSv1_2", "TLSv1_3"];
/** One of `TLS_VERSIONS`. */
export const tlsVersion: EntryField = oneOf(text, ...TLS_VERSIONS);

/** The range of allowed TLS versions. */
export interface TlsVersions {
  TLSMinVersion?: string;
  TLSMaxVersion?: string;
}

/** Checks that the minimum is not above the maximum. */
export function checkTlsVersions(
  min: string | undefined,
  max: string | undefined,
  where: string,
  faults: string[],
): void {
  const from = TLS_VERSIONS.indexOf(min ?? "");
  const to = TLS_VERSIONS.indexOf(max ?? "");
  // Index 0 is TLS_AUTO, which sets no limit.
  if (from > 0 && to > 0 && from > to) faults.push(`${where}: TLSMinVersion ${min} is above TLSMaxVersion ${max}`);
}

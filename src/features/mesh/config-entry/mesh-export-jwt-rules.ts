// Validation for the `mesh`, `exported-services` and `jwt-provider` entries.
import type { UserMap } from "../../../types/records.ts";
import { checkTlsVersions } from "./field-rules.ts";
import { type EntryFields, items, WILDCARD } from "./rule-helpers.ts";

/** Validates a `mesh` entry. */
export function checkMesh(entry: EntryFields, faults: string[]): void {
  for (const [direction, { TLSMinVersion, TLSMaxVersion }] of Object.entries((entry["TLS"] ?? {}) as object))
    checkTlsVersions(TLSMinVersion, TLSMaxVersion, `TLS.${direction}`, faults);
}

/** Validates an `exported-services` entry. */
export function checkExported(entry: EntryFields, faults: string[]): void {
  if (entry.Name !== "default") faults.push(`exported-services Name must be "default"`);
  for (const [at, { Name, Consumers = [] }] of items<{ Name: string; Consumers?: { Peer?: string }[] }>(
    entry,
    "Services",
  ).entries()) {
    if (Name === "") faults.push(`Services[${at}]: service name cannot be empty`);
    if (Consumers.length === 0) faults.push(`Services[${at}]: must have at least one consumer`);
    for (const [index, { Peer = "" }] of Consumers.entries()) {
      if (Peer === WILDCARD)
        faults.push(`Services[${at}].Consumers[${index}]: exporting to all peers (wildcard) is not supported`);
    }
  }
}

interface JwtKeySet {
  Local?: { JWKS?: string; Filename?: string };
  Remote?: { URI?: string };
}

const CLOCK_SKEW_SECONDS = 30;

/** Fills in the default clock skew. */
export function completeJwtProvider(entry: EntryFields): void {
  entry["ClockSkewSeconds"] ??= CLOCK_SKEW_SECONDS;
}

/** Validates a `jwt-provider` entry. */
export function checkJwtProvider(entry: EntryFields, faults: string[]): void {
  const keys = entry["JSONWebKeySet"] as JwtKeySet | undefined;
  if (keys === undefined) {
    faults.push("JSONWebKeySet is required");
    return;
  }
  const { Local, Remote } = keys;
  if ((Local === undefined) === (Remote === undefined))
    faults.push("must specify exactly one of Local or Remote JSON Web key set");
  if (Local !== undefined && (Local.JWKS === undefined) === (Local.Filename === undefined))
    faults.push("must specify exactly one of String or filename for local keyset");
  if (Remote !== undefined && !/^(?:[a-z][a-z\d+.-]*:|\/|\*$)/i.test(Remote.URI ?? ""))
    faults.push("Remote JWKS URI must be a valid URL");
  for (const location of items<UserMap<unknown>>(entry, "Locations"))
    if (Object.keys(location).length !== 1)
      faults.push("must set exactly one of: JWT location header, query param or cookie");
}

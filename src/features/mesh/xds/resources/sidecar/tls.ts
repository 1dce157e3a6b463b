// Mutual TLS. The certificate, the roots and the accepted identities are secrets, so a renewal changes no listener:
// https://www.envoyproxy.io/docs/envoy/latest/configuration/security/secret
import type { CaRoots } from "../../../../../types/ca.ts";
import type { Work } from "../../../../../util/interruptible-work.ts";
import { quote } from "../../../../../util/quote.ts";
import type { TlsVersions } from "../../../config-entry/field-rules.ts";
import type { EnvoyJson, Mesh, XdsResource, XdsSource } from "../source.ts";
import { mapped } from "../steps.ts";
import { allNamesBut, ANY_NAME, exactIdentity, identitiesLike, onlyNames } from "./identities.ts";
import { type SourceVerdicts, accessTo, type Destination } from "./intentions.ts";
import { SidecarWarnings } from "./settings.ts";

/** `TLS.Incoming` or `TLS.Outgoing` of the `mesh` entry. */
export type TlsSettings = TlsVersions & { CipherSuites?: string[] };

/** A service in a datacenter. */
export type SidecarIdentity = readonly [service: string, datacenter: string];

const LEAF = "leaf";
/** The secrets that say who may connect to the public listener. */
export const CLIENTS = { tcp: "clients.tcp", http: "clients.http" } as const;

/** The suites that Consul offers for Envoy. The groups make up OpenSSL's name. */
const SUITES =
  /^TLS_(?:ECDHE_(ECDSA|RSA)|RSA)_WITH_(?:AES_(128_GCM_SHA256|256_GCM_SHA384|128_CBC_SHA|256_CBC_SHA)|CHACHA20_POLY1305_SHA256)$/;

function cipherOf(suite: string): string[] {
  const [found, key, aes] = SUITES.exec(suite) ?? [];
  if (found === undefined || (key ?? aes) === undefined) return [];
  const cipher = aes === undefined ? "CHACHA20_POLY1305" : `AES${aes.replace("_CBC", "")}`;
  return [`${key === undefined ? "" : `ECDHE_${key}_`}${cipher}`.replaceAll("_", "-")];
}

/** Services' certificates have elliptic keys. */
const fitsLeaves = (cipher: string): boolean => cipher.includes("ECDSA");
/** Of the suites that fit services' certificates, true for those that Envoy uses by default. */
const isDefault = (cipher: string): boolean => /GCM|CHACHA/.test(cipher);

/** False if a direction's own limit, or its list of suites, keeps it below TLS 1.3. */
function speaksTls13({ TLSMinVersion, TLSMaxVersion, CipherSuites = [] }: TlsSettings, other: TlsSettings): boolean {
  if (/^TLSv1_[0-2]$/.test(TLSMaxVersion ?? "")) return false;
  const isAskedFor = [TLSMinVersion, TLSMaxVersion, other.TLSMinVersion].includes("TLSv1_3");
  return isAskedFor || !CipherSuites.flatMap(cipherOf).some(fitsLeaves);
}

/** Every cluster has a copy of the list. */
const withoutRepeats = (settings: TlsSettings = {}): TlsSettings & { CipherSuites: string[] } => ({
  ...settings,
  CipherSuites: [...new Set(settings.CipherSuites)],
});

/** The versions and suites of one direction. Sidecars meet each other, so the opposite one matters too. */
export function tlsParameters(
  both: { Incoming?: TlsSettings; Outgoing?: TlsSettings } | undefined,
  direction: "Incoming" | "Outgoing",
  meshReport: SidecarWarnings,
): EnvoyJson {
  const own = withoutRepeats(both?.[direction]);
  const opposite = withoutRepeats(both?.[direction === "Incoming" ? "Outgoing" : "Incoming"]);
  const { TLSMinVersion, TLSMaxVersion, CipherSuites } = own;
  const report = meshReport.at(`TLS.${direction}.`);
  const version = (given: string = ""): string | undefined => /^TLSv1_[0-3]$/.exec(given)?.[0];
  const ciphers = CipherSuites.flatMap(cipherOf);
  let most = version(TLSMaxVersion) ?? "TLSv1_3";
  let least = version(TLSMinVersion) ?? (most < "TLSv1_2" ? most : "TLSv1_2");
  for (const suite of CipherSuites)
    if (cipherOf(suite).length === 0) report.warn("CipherSuites", `names ${quote(suite)}, which Envoy does not have`);
  const usable = ciphers.filter(fitsLeaves);
  const onlyTls13 = (why: string): void =>
    most === "TLSv1_3" && speaksTls13(opposite, own)
      ? report.warn("CipherSuites", `${why}, so sidecars use TLS 1.3 with Envoy's own suites`)
      : report.deny("CipherSuites", `${why}, and the entry rules out TLS 1.3, so sidecars cannot connect`);
  // An empty list would bring back Envoy's own suites. TLS 1.3 does not use the list.
  if (ciphers.length === 0 && CipherSuites.length > 0) {
    least = "TLSv1_3";
    onlyTls13("has no suite that Envoy knows");
  } else if (ciphers.length > 0 && usable.length === 0) {
    onlyTls13("has no ECDSA suite, as services' certificates need");
  } else if (
    ciphers.length > 0 &&
    most === "TLSv1_3" &&
    [TLSMinVersion, TLSMaxVersion, opposite.TLSMinVersion].includes(most)
  ) {
    report.warn("CipherSuites", "has no effect on TLS 1.3, which the entry asks for: remove TLSv1_3 to use the list");
  } else if (ciphers.length > 0) {
    if (most === "TLSv1_3") most = "TLSv1_2";
    const theirs = opposite.CipherSuites.flatMap(cipherOf);
    if (!usable.some((cipher) => (theirs.length > 0 ? theirs.includes(cipher) : isDefault(cipher))))
      report.deny(
        "CipherSuites",
        "shares no suite with the other direction, so sidecars cannot connect: list one in both",
      );
  }
  return { tls_minimum_protocol_version: least, tls_maximum_protocol_version: most, cipher_suites: ciphers };
}

/** A transport socket that shows the service's certificate, and accepts whom the secret `peers` names. */
export function tlsSocket(
  side: "Downstream" | "Upstream",
  {
    peers,
    stream,
    parameters,
    alpn = [],
  }: { peers: string; stream: EnvoyJson; parameters: EnvoyJson; alpn?: string[] },
  more: EnvoyJson,
): EnvoyJson {
  const common_tls_context = {
    tls_params: parameters,
    tls_certificate_sds_secret_configs: [{ name: LEAF, sds_config: stream }],
    validation_context_sds_secret_config: { name: peers, sds_config: stream },
    alpn_protocols: alpn,
  };
  const type = `type.googleapis.com/envoy.extensions.transport_sockets.tls.v3.${side}TlsContext`;
  return { name: "tls", typed_config: { "@type": type, common_tls_context, ...more } };
}

/** The service's own certificate and key. */
export const leafSource = (service: string): XdsSource => ({
  key: JSON.stringify(["leaf", service]),
  *build(mesh) {
    const leaf = mesh.leaf(service);
    yield 1;
    if (leaf.state === "loading") return null;
    if (leaf.state === "failed") {
      const message = `${quote(service)} gets no certificate, and cannot connect without one: ${leaf.error.message}`;
      return { resources: [], problems: [{ effect: "denied", message }], parts: [] };
    }
    const tls_certificate = {
      certificate_chain: { inline_string: leaf.value.CertPEM },
      private_key: { inline_string: leaf.value.PrivateKeyPEM },
    };
    return {
      resources: [{ kind: "secret", name: LEAF, body: { name: LEAF, tls_certificate } }],
      problems: [],
      parts: [],
    };
  },
});

/** The roots of the datacenters that answer, or null while one is loading. Each datacenter has its own. */
function* rootsOf(
  mesh: Mesh,
  datacenters: readonly string[],
  report: SidecarWarnings,
): Work<Map<string, CaRoots> | null> {
  const found = new Map<string, CaRoots>();
  const readings = yield* mapped([...new Set(datacenters)].sort(), (name) => [name, mesh.roots(name)] as const);
  for (const [name, roots] of readings) {
    if (roots.state === "loading") return null;
    if (roots.state === "loaded" && roots.value.Roots.length > 0) found.set(name, roots.value);
    else {
      const why = roots.state === "failed" ? roots.error.message : "it has none yet";
      report.deny(`The roots of ${quote(name)}`, `cannot be read, so its services are not trusted: ${why}`);
    }
  }
  return found;
}

function trustOf(name: string, roots: ReadonlyMap<string, CaRoots>, matchers: readonly EnvoyJson[]): XdsResource {
  const certificates = new Set(
    [...roots.values()].flatMap(({ Roots }) => Roots.map(({ RootCert }) => RootCert.trim())),
  );
  // Without any matcher Envoy would accept everybody. No identity is a bare word.
  const accepted = matchers.length > 0 ? matchers : [{ exact: "nobody" }];
  const validation_context = {
    trusted_ca: { inline_string: `${[...certificates].join("\n")}\n` },
    match_typed_subject_alt_names: accepted.map((matcher) => ({ san_type: "URI", matcher })),
  };
  return { kind: "secret", name, body: { name, validation_context } };
}

/**
 * The secret `name`, which accepts exactly these servers. If none of their datacenters answers, it accepts nobody, and
 * is marked `isStandIn`.
 */
export function* serversOf(
  mesh: Mesh,
  name: string,
  servers: readonly SidecarIdentity[],
  report: SidecarWarnings,
): Work<XdsResource[] | null> {
  const roots = yield* rootsOf(
    mesh,
    servers.map(([, datacenter]) => datacenter),
    report,
  );
  if (roots === null) return null;
  const matchers = yield* mapped(servers, ([service, datacenter]) =>
    roots.has(datacenter) ? [exactIdentity(roots.get(datacenter)!.TrustDomain, datacenter, service)] : [],
  );
  if (roots.size > 0) return [trustOf(name, roots, matchers.flat())];
  // Envoy waits for the secret, and needs a root even to accept nobody.
  const own = yield* rootsOf(mesh, [mesh.datacenter], report);
  return own && (own.size === 0 ? [] : [{ ...trustOf(name, own, []), isStandIn: servers.length > 0 }]);
}

/** The secrets in `CLIENTS`. They accept the services of all datacenters, because intentions name no datacenter. */
export const clientsSource = (destination: Destination): XdsSource => ({
  key: JSON.stringify(["clients", destination]),
  *build(mesh) {
    const report = new SidecarWarnings();
    const known = mesh.datacenters();
    const access = yield* accessTo(mesh, destination, new SidecarWarnings());
    const roots = yield* rootsOf(mesh, [mesh.datacenter, ...(known.state === "loaded" ? known.value : [])], report);
    if (known.state === "loading" || access === null || roots === null) return null;
    if (known.state === "failed")
      report.deny("The list of datacenters", `cannot be read, so only this one is trusted: ${known.error.message}`);
    const domains = [...new Set([...roots.values()].map(({ TrustDomain }) => TrustDomain))];
    const trust = (name: string, names: string[]): XdsResource =>
      trustOf(
        name,
        roots,
        names.map((pattern) => identitiesLike(domains, pattern)),
      );
    const overTcp = yield* admittedNames(access, destination.isHttp ? new SidecarWarnings() : report);
    const resources = roots.size === 0 ? [] : [trust(CLIENTS.http, [ANY_NAME]), trust(CLIENTS.tcp, overTcp)];
    return { resources, problems: report.problems, parts: [] };
  },
});

/**
 * Envoy's RBAC filter waits for the client's first byte. A denied client that stays silent could read all that the
 * service sends, so the handshake must refuse it.
 */
function* admittedNames({ named, others }: SourceVerdicts, report: SidecarWarnings): Work<string[]> {
  const sources = (isAllowed: boolean): string[] =>
    [...named].filter(([, verdict]) => (verdict === true) === isAllowed).map(([name]) => name);
  if (others !== true) return yield* onlyNames(sources(true));
  const pattern = yield* allNamesBut(sources(false));
  if (pattern === null)
    report.warn(
      "service-intentions: Sources",
      "deny too many names for the handshake, so each is refused at its first byte",
    );
  return [pattern ?? ANY_NAME];
}

// Translates Consul's names for TLS versions and cipher suites into `node:tls` options. It refuses what a runtime's TLS
// library would silently ignore.
import { createSecureContext, type SecureContextOptions, type SecureVersion } from "node:tls";
import type { TlsListener } from "../../../src/config/config-types.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { CANNOT_RESTRICT_CURVES, HAS_FIXED_TLS_PROTOCOLS, LACKS_TLS_SECURITY_LEVELS } from "../workarounds.ts";

const VERSIONS: Readonly<Record<string, SecureVersion>> = { TLSv1_0: "TLSv1", TLSv1_1: "TLSv1.1", TLSv1_3: "TLSv1.3" };
const MODERN = ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"];
/** The only suites that exist before TLS 1.2. */
const CBC = ["AES128-SHA", "AES256-SHA"];
/** All suites that the configuration can name, best first. All have forward secrecy. */
const SUITES = [...MODERN, ...CBC].flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`]);

/** @throws OperationalError `unsupported` if this runtime cannot honour a setting. */
export function protocolOptions(settings: TlsListener): SecureContextOptions {
  const minVersion = VERSIONS[settings.minVersion] ?? "TLSv1.2";
  const isOld = minVersion === "TLSv1" || minVersion === "TLSv1.1";
  const chosen = settings.cipherSuites.map(openSslName);
  const ecdhCurve = settings.ecdhCurves.join(":");
  if (ecdhCurve !== "" && CANNOT_RESTRICT_CURVES) throw notOnDeno("tls_ecdh_curves: Deno cannot restrict curves");
  for (const curve of settings.ecdhCurves) requireCurve(curve);
  if (HAS_FIXED_TLS_PROTOCOLS) {
    if (isOld) throw notOnDeno("tls_min_version: Deno supports only TLS 1.2 and 1.3");
    if (chosen.length > 0) throw notOnDeno("tls_cipher_suites: Deno cannot restrict cipher suites");
    return { minVersion };
  }
  const ciphers = SUITES.filter((suite) => chosen.length === 0 || chosen.includes(suite));
  // OpenSSL 3 allows the old versions only at security level 0. Bun's BoringSSL has no levels.
  if (isOld && !LACKS_TLS_SECURITY_LEVELS) ciphers.push("@SECLEVEL=0");
  return { minVersion, ciphers: ciphers.join(":"), honorCipherOrder: true, ...(ecdhCurve === "" ? {} : { ecdhCurve }) };
}

/** Tries the curve alone, or its failure would look like one of the certificate. */
function requireCurve(ecdhCurve: string): void {
  try {
    createSecureContext({ ecdhCurve });
  } catch {
    const message = `tls_ecdh_curves: unknown curve "${ecdhCurve}"; use names such as X25519, P-256, P-384 and P-521`;
    throw new OperationalError("unsupported", message);
  }
}

/** HTTP/2 forbids the CBC suites (RFC 9113, 9.2.2). */
export const allowsHttp2 = ({ cipherSuites }: TlsListener): boolean =>
  cipherSuites.length === 0 || cipherSuites.some((suite) => !suite.includes("_CBC_"));

const openSslName = (suite: string): string =>
  suite.replace(/^TLS_|WITH_|CBC_|(?<=POLY1305)_SHA256|(?<=AES)_/g, "").replaceAll("_", "-");

const notOnDeno = (what: string): OperationalError =>
  new OperationalError("unsupported", `${what}; remove the setting, or run this agent on Node or Bun`);

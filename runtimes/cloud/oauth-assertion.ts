// Signs the JWT that a client exchanges for an OAuth token (RFC 7523).
import { sign } from "node:crypto";
import { type CloudHost, fail } from "./cloud-host.ts";

const LIFETIME_S = 600;
/** Allows for a clock that is slightly ahead. */
const BACKDATE_S = 10;

/** Signs with RS256, and adds the validity period to the claims. @param pem contains the private key */
export function signAssertion(host: CloudHost, pem: string, header: object, claims: object): string {
  const iat = Math.floor(host.wall() / 1000) - BACKDATE_S;
  const encode = (part: object): string => Buffer.from(JSON.stringify(part)).toString("base64url");
  const signed = `${encode({ alg: "RS256", typ: "JWT", ...header })}.${encode({ ...claims, iat, exp: iat + LIFETIME_S })}`;
  try {
    return `${signed}.${sign("sha256", Buffer.from(signed), pemBlock(pem, "PRIVATE KEY")).toString("base64url")}`;
  } catch {
    return fail("the credentials file needs an unencrypted RSA private key in PEM format");
  }
}

/** The first block of a kind in a PEM file. */
export function pemBlock(pem: string, kind: "PRIVATE KEY" | "CERTIFICATE"): string {
  const block = new RegExp(`-----BEGIN ((?:RSA )?${kind})-----[^-]+-----END \\1-----`).exec(pem);
  return block?.[0] ?? fail(`the credentials file has no ${kind.toLowerCase()} in PEM format`);
}

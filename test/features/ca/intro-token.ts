// Intro tokens, and the server settings that accept them.
import { generateKeyPairSync, sign } from "node:crypto";

const { publicKey, privateKey } = generateKeyPairSync("ec", { namedCurve: "P-256" });
const part = (value: object): string => Buffer.from(JSON.stringify(value)).toString("base64url");

export function introToken(claims: object): string {
  const body = `${part({ alg: "ES256" })}.${part({ iss: "tests", iat: 1, exp: 4e9, ...claims })}`;
  return `${body}.${sign("sha256", Buffer.from(body), { key: privateKey, dsaEncoding: "ieee-p1363" }).toString("base64url")}`;
}

export const authorizing = (assertion = 'value.node == "${node}"'): object => ({
  authorization: {
    enabled: true,
    static: {
      jwt_validation_pub_keys: [publicKey.export({ type: "spki", format: "pem" })],
      bound_issuer: "tests",
      claim_mappings: { sub: "node" },
      claim_assertions: [assertion],
    },
  },
});

// The runtime's own X.509 parser is the independent judge of what we write.
import assert from "node:assert/strict";
import { createPrivateKey, generateKeyPairSync, X509Certificate } from "node:crypto";
import { test } from "node:test";
import { parseCertificate } from "../../../../src/features/ca/pki/certificate.ts";
import { fromPem, toInteger, toPem } from "../../../../src/features/ca/pki/encoding.ts";
import type { Authority, KeyKind } from "../../../../src/features/ca/pki/index.ts";
import { loadPki } from "../../../../src/features/ca/pki/index.ts";
import { verify } from "../../../../src/features/ca/pki/signature.ts";

const pki = await loadPki();
const terms = { serial: 0x80ffn, notBeforeMs: Date.UTC(2020, 0), notAfterMs: Date.UTC(2060, 0) };
const names = {
  commonName: "wéb",
  dnsNames: ["web.test", "*.web.test"],
  ipAddresses: ["10.0.0.1", "2001:db8::1"],
  uris: ["spiffe://id.consul/ns/default/dc/dc1/svc/web"],
};

async function authorityOf(key: string, commonName: string = "root"): Promise<Authority> {
  return pki.openAuthority(await pki.createAuthority(key, { ...terms, commonName, permittedDomains: ["test"] }), key);
}

const kinds: KeyKind[] = [
  { type: "ec", bits: 256 },
  { type: "ec", bits: 384 },
  { type: "ec", bits: 521 },
  { type: "rsa", bits: 2048 },
];
for (const kind of kinds)
  test(`the CA issues a certificate from a signing request with a ${kind.type} ${kind.bits} key`, async () => {
    const key = await pki.generateKey(kind);
    assert.ok(key.startsWith(`-----BEGIN ${kind.type.toUpperCase()} PRIVATE KEY-----\n`));
    const pkcs8 = createPrivateKey(key).export({ type: "pkcs8", format: "pem" }) as string;
    const authority = await authorityOf(key);
    const request = await pki.readRequest(await pki.createRequest(pkcs8, names));
    assert.deepEqual(request, { ...request, ...names, keyKind: kind, publicKey: await pki.publicKeyOf(key) });
    const leaf = await authority.issue(request.publicKey, { ...terms, ...names });
    const info = pki.readCertificate(leaf);
    assert.deepEqual(info, { ...info, ...names, ...terms, isAuthority: false, issuerCommonName: "root" });
    // Deno's X509Certificate cannot verify P-521.
    const { signatureAlgorithm, signatureValue, tbsCertificateRaw } = parseCertificate(leaf);
    const { subjectPublicKeyInfo } = parseCertificate(authority.certificate.pem).tbsCertificate;
    assert.ok(await verify(subjectPublicKeyInfo, signatureAlgorithm, signatureValue, tbsCertificateRaw as ArrayBuffer));
    const native = new X509Certificate(leaf);
    assert.equal(native.fingerprint.toLowerCase(), info.fingerprint);
    assert.equal(native.serialNumber.toLowerCase(), "80ff");
    assert.equal(Date.parse(native.validTo), terms.notAfterMs);
  });

test("a cross-signed CA keeps its identity, and its leaf certificates chain to the old CA", async () => {
  const old = await authorityOf(await pki.generateKey(), "old");
  const next = await authorityOf(await pki.generateKey(), "next");
  const cross = await old.crossSign(next.certificate.pem, { ...terms, serial: 2n });
  const leaf = await next.issue(await pki.publicKeyOf(await pki.generateKey()), { ...terms, uris: names.uris });
  const [leafInfo, crossInfo] = pki.readCertificates(`${leaf}# a comment\n${cross.replaceAll("\n", "\r\n")}`);
  assert.match(leafInfo!.authorityKeyId, /^(?:[\da-f]{2}:){31}[\da-f]{2}$/);
  assert.equal(leafInfo!.authorityKeyId, crossInfo!.subjectKeyId);
  assert.equal(crossInfo!.authorityKeyId, old.certificate.subjectKeyId);
  assert.deepEqual(crossInfo!.permittedDomains, ["test"]);
  assert.ok(new X509Certificate(leaf).verify(new X509Certificate(cross).publicKey));
  assert.ok(new X509Certificate(cross).verify(new X509Certificate(old.certificate.pem).publicKey));
  const namesake = await authorityOf(await pki.generateKey(), "next");
  assert.ok(!new X509Certificate(leaf).verify(new X509Certificate(namesake.certificate.pem).publicKey));
});

test("CVE-2022-40716: the signing request parser returns every name in the request", async () => {
  // Made by `openssl req`.
  const request = await pki.readRequest(`-----BEGIN CERTIFICATE REQUEST-----
MIIBMTCB2QIBADAYMQowCAYDVQQDDAFhMQowCAYDVQQDDAFiMFkwEwYHKoZIzj0C
AQYIKoZIzj0DAQcDQgAEkftz4kHxkAzfY+WAjoI4CywapXO02l1cSO01YTam6h6Y
La0cHj+55AUEBVLGk4zU9DLbv5s0uDCPS09ybkQ+3qBfMF0GCSqGSIb3DQEJDjFQ
ME4wPgYDVR0RBDcwNYYMc3BpZmZlOi8veC9hhgxzcGlmZmU6Ly94L2KBCGFAeC50
ZXN0iAIqA6AJBgIqA6ADDAF4MAwGA1UdEwQFMAMBAf8wCgYIKoZIzj0EAwIDRwAw
RAIgQLN3tv7B/IrKzjKHd0FhTodOlUx0RDFCBi4jbJpI+68CIBTAl7R5JnTLsB7U
XcHmucC9UmWRq9CPE0dLuTGd8S3X
-----END CERTIFICATE REQUEST-----`);
  assert.deepEqual(request, {
    ...request,
    attributes: [
      ["2.5.4.3", "a"],
      ["2.5.4.3", "b"],
    ],
    uris: ["spiffe://x/a", "spiffe://x/b"],
    emails: ["a@x.test"],
    otherNames: ["registeredID", "otherName"],
    isAuthority: true,
  });
});

test("a modified or truncated signing request is refused", async () => {
  const [{ label, der }] = fromPem(await pki.createRequest(await pki.generateKey(), { commonName: "web" }), "REQUEST");
  assert.equal((await pki.readRequest(toPem(label, der))).commonName, "web");
  const renamed = der.with(Buffer.from(der).indexOf("web"), 0x78);
  await assert.rejects(pki.readRequest(toPem(label, renamed)), /not signed by its own key/);
  for (let length = 0; length < der.length; length += 17)
    await assert.rejects(pki.readRequest(toPem(label, der.subarray(0, length))), { code: "invalid-request" });
});

test("DER integers are encoded as minimal and positive", () => {
  const encoded = (...bytes: number[]): number[] => [...new Uint8Array(toInteger(Uint8Array.from(bytes)))];
  assert.deepEqual(
    [encoded(0, 0, 1), encoded(0, 0, 128), encoded(255, 0), encoded(0, 0)],
    [[1], [0, 128], [0, 255, 0], [0]],
  );
});

test("the PKI functions refuse unusable keys and certificates with the reason", async () => {
  const key = await pki.generateKey();
  const authority = await authorityOf(key);
  const { pem, publicKey } = authority.certificate;
  const issue = (more: object): Promise<string> => authority.issue(publicKey, { ...terms, commonName: "a", ...more });
  const ed25519 = generateKeyPairSync("ed25519").privateKey.export({ type: "pkcs8", format: "pem" }) as string;
  const rows: [() => Promise<unknown>, RegExp][] = [
    [() => pki.generateKey({ type: "rsa", bits: 1024 }), /use one of 2048/],
    [() => pki.publicKeyOf(pem), /no PEM-encoded private key/],
    [() => pki.publicKeyOf(ed25519), /unsupported key type/],
    [() => pki.publicKeyOf(key.replaceAll("EC PRIVATE", "ENCRYPTED PRIVATE")), /decrypt it first/],
    [async () => pki.openAuthority(pem, await pki.generateKey()), /does not belong/],
    [async () => pki.openAuthority(await issue({}), key), /not a CA/],
    [async () => authority.crossSign(await issue({}), terms), /not a CA/],
    [() => issue({ commonName: "" }), /at least one name/],
    [() => issue({ dnsNames: ["a\0.test"] }), /invalid DNS name/],
    [() => issue({ ipAddresses: ["10.0.0.0/8"] }), /invalid IP address/],
    [() => issue({ uris: ["web"] }), /invalid URI/],
    [() => issue({ serial: 0n }), /serial number/],
    [() => issue({ notAfterMs: 0 }), /end after it starts/],
    [() => issue({ notAfterMs: 1e15 }), /9999/],
  ];
  for (const [act, message] of rows) await assert.rejects(act, { code: "invalid-request", message });
});

// A root that a company's own root has signed. OpenSSL makes it, and judges what it signs.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { after, test } from "node:test";
import { caOf } from "../../../src/features/ca/parts.ts";
import { newSigningRequest } from "../../../src/features/ca/signing-request.ts";
import { CONFIG, leafOf, ok, rootsOf, start } from "./support.ts";

const dir = mkdtempSync(join(tmpdir(), "company-root-"));
after(() => rmSync(dir, { recursive: true }));
const openssl = (line: string): unknown => execFileSync("openssl", line.split(" "), { cwd: dir, stdio: "pipe" });

function authority(name: string, more: string): { private_key: string; root_cert: string } {
  const key = `-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes -keyout ${name}.key`;
  openssl(`req -x509 ${key} -days 365 -subj /CN=${name} -out ${name}.pem ${more}`);
  const read = (kind: string): string => readFileSync(join(dir, `${name}.${kind}`), "utf8");
  return { private_key: read("key"), root_cert: read("pem") };
}

function verify(chain: string, roots: string, flags = ""): void {
  writeFileSync(join(dir, "chain"), chain);
  writeFileSync(join(dir, "roots"), roots);
  openssl(`verify -purpose sslserver -CAfile roots -untrusted chain ${flags}chain`);
}

/** OpenSSL dates certificates by the real clock. */
const platform = { wall: Date.now };
const SIGNS = "-addext keyUsage=keyCertSign";
const BY_COMPANY = "-CA company.pem -CAkey company.key";
const company = authority("company", SIGNS).root_cert;

test("a company-signed root issues certificates, with or without its issuer in the chain", async (t) => {
  const mesh = authority("mesh", `${BY_COMPANY} ${SIGNS} -addext extendedKeyUsage=serverAuth,clientAuth`);
  for (const root_cert of [mesh.root_cert, mesh.root_cert + company]) {
    const agent = await start(t, { platform, settings: { connect: { ca_config: { ...mesh, root_cert } } } });
    const { CertPEM } = await leafOf(agent);
    assert.equal((await rootsOf(agent)).Roots[0]?.RootCert, root_cert);
    verify(CertPEM, root_cert, root_cert === mesh.root_cert ? "-partial_chain " : "");
    verify(CertPEM + mesh.root_cert, company);
    const { request } = await newSigningRequest({ kind: "node", name: "a" }, "dc1");
    assert.deepEqual((await caOf(agent.agent).authority.sign(request)).roots, [mesh.root_cert]);
    await ok(agent.fetch("PUT", `${CONFIG}?rotate`, { Provider: "consul", Config: { root_cert } }));
    assert.notEqual((await rootsOf(agent)).Roots[0]?.RootCert, root_cert);
    verify((await leafOf(agent)).CertPEM, mesh.root_cert + company);
  }
});

test("a CA root without signing permission is refused", async (t) => {
  const agent = await start(t, { platform });
  const before = await rootsOf(agent);
  for (const [extension, message] of [
    ["keyUsage=digitalSignature", /may not sign/],
    ["extendedKeyUsage=codeSigning", /may not sign/],
    ["basicConstraints=CA:FALSE", /not a CA/],
  ] as const) {
    const Config = authority("unfit", `${BY_COMPANY} -addext ${extension}`);
    assert.match((await agent.fetch("PUT", CONFIG, { Provider: "consul", Config })).text, message);
  }
  assert.deepEqual(await rootsOf(agent), before);
});

test("a CA root with a path length of 0 signs leaf certificates, but cannot cross-sign a new root", async (t) => {
  const ca_config = authority("last", `${BY_COMPANY} ${SIGNS} -addext basicConstraints=CA:TRUE,pathlen:0`);
  const agent = await start(t, { platform, settings: { connect: { ca_config } } });
  verify((await leafOf(agent)).CertPEM, ca_config.root_cert + company);
  await ok(agent.fetch("PUT", `${CONFIG}?rotate`, { Provider: "consul" }));
  const { Roots } = await rootsOf(agent);
  assert.equal(Roots[0]?.IntermediateCerts, null);
  verify((await leafOf(agent)).CertPEM, Roots.map(({ RootCert }) => RootCert).join(""));
  assert.match(JSON.stringify(agent.platform.logs), /old root cannot sign the new one/);
});

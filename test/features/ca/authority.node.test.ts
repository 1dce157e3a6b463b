// The certificate authority of a single server, through the API.
import assert from "node:assert/strict";
import { createPrivateKey, X509Certificate } from "node:crypto";
import { test } from "node:test";
import { gunzipSync } from "node:zlib";
import { encode } from "../../../src/codec/value.ts";
import { caOf } from "../../../src/features/ca/parts.ts";
import { loadPki, type CertificateNames } from "../../../src/features/ca/pki/index.ts";
import { clockFloor } from "../../../src/features/ca/service-certificates.ts";
import type { CaRoot, CaRoots } from "../../../src/types/ca.ts";
import { eventually } from "../../support/eventually.ts";
import { chainsTo, CONFIG, HOUR_MS, LEAF, leafOf, ok, ROOTS, rootsOf, setBack, skip, start } from "./support.ts";

const pki = await loadPki();
const consul = (Config: object = {}): object => ({ Provider: "consul", Config });

test("the Connect CA is created once, on first use", async (t) => {
  const id = "11111111-2222-3333-4444-555555555555";
  const agent = await start(t, { settings: { connect: { ca_config: { cluster_id: id, leaf_cert_ttl: "2h" } } } });
  assert.equal(agent.agent.server.state.ca().value, null);
  const [roots, again] = await Promise.all([rootsOf(agent), rootsOf(agent)]);
  assert.deepEqual(again, roots);
  assert.equal(roots.TrustDomain, `${id}.consul`);
  assert.deepEqual(
    roots.Roots.map(({ ID, Active }) => [ID, Active]),
    [[roots.ActiveRootID, true]],
  );
  assert.equal((await agent.fetch("GET", `${ROOTS}?pem=true`)).text, roots.Roots[0]?.RootCert);
  assert.equal((await agent.fetch("GET", `${ROOTS}?pem=maybe`)).status, 400);
  assert.deepEqual((await agent.fetch("GET", "/v1/agent/connect/ca/roots")).json(), roots);
  assert.equal((await agent.fetch("GET", CONFIG)).json().Config.LeafCertTTL, "2h");
});

test("without connect.enabled, every CA route is refused", async (t) => {
  const agent = await start(t, { flags: ["-server", "-bootstrap", "-data-dir=/unused"] });
  for (const path of [ROOTS, CONFIG, `${LEAF}web`, "/v1/agent/connect/ca/roots"]) {
    const { status, text } = await agent.fetch("GET", path);
    assert.deepEqual([status, text], [500, "Connect must be enabled in order to use this endpoint"]);
  }
});

test("a leaf certificate has a single SPIFFE ID, and is cached until its renewal before expiry", async (t) => {
  const agent = await start(t);
  const [leaf, same] = await Promise.all([leafOf(agent), leafOf(agent)]);
  const { TrustDomain, Roots } = await rootsOf(agent);
  const cert = new X509Certificate(leaf.CertPEM);
  assert.deepEqual(same, leaf);
  assert.equal(cert.subjectAltName, `URI:spiffe://${TrustDomain}/ns/default/dc/dc1/svc/web`);
  assert.ok(cert.checkPrivateKey(createPrivateKey(leaf.PrivateKeyPEM)) && !cert.ca);
  assert.ok(chainsTo(leaf.CertPEM, Roots[0]?.RootCert as string));
  skip(agent, 40 * HOUR_MS);
  assert.equal((await agent.fetch("GET", `${LEAF}web`)).header("x-cache"), "HIT");
  const blocked = leafOf(agent, `web?index=${leaf.ModifyIndex}`);
  await agent.settle();
  skip(agent, 26 * HOUR_MS);
  const next = await blocked;
  assert.ok(next.ModifyIndex > leaf.ModifyIndex && next.ValidBefore > leaf.ValidBefore);
  assert.notEqual(next.PrivateKeyPEM, leaf.PrivateKeyPEM);
});

test("a leaf certificate is replaced when the clock goes back to before its start", async (t) => {
  const agent = await start(t);
  const root = (await rootsOf(agent)).Roots[0] as CaRoot;
  skip(agent, 48 * HOUR_MS);
  const leaf = await leafOf(agent);
  setBack(agent, 30_000);
  assert.deepEqual(await leafOf(agent), leaf);
  setBack(agent, 24 * HOUR_MS);
  const next = await leafOf(agent);
  assert.ok(Date.parse(next.ValidAfter) <= agent.platform.wall(), next.ValidAfter);
  assert.ok(next.ModifyIndex > leaf.ModifyIndex && chainsTo(next.CertPEM, root.RootCert));
  assert.deepEqual(await leafOf(agent), next);
});

test("an agent whose clock is behind the CA's does not take each new certificate for a reason to renew", () => {
  const nowMs = 1000 * HOUR_MS;
  assert.ok(clockFloor(nowMs + HOUR_MS, nowMs) < nowMs);
});

test("a CA rotation cross-signs the new root, and keeps the old root until its leaf certificates expire", async (t) => {
  const agent = await start(t);
  const leaf = await leafOf(agent);
  const old = (await rootsOf(agent)).Roots[0] as CaRoot;
  const blockedRoots = agent.fetch("GET", `${ROOTS}?index=${old.ModifyIndex}`);
  const blockedLeaf = leafOf(agent, `web?index=${leaf.ModifyIndex}`);
  await ok(agent.fetch("PUT", CONFIG, consul({ PrivateKeyBits: 384, LeafCertTTL: "1h" })));
  const { Roots } = (await blockedRoots).json() as CaRoots;
  assert.deepEqual(
    Roots.map(({ Active, PrivateKeyBits }) => [Active, PrivateKeyBits]),
    [
      [true, 384],
      [false, 256],
    ],
  );
  for (const { RootCert } of Roots) assert.ok(chainsTo((await blockedLeaf).CertPEM, RootCert));
  skip(agent, 73 * HOUR_MS);
  await agent.settle();
  assert.equal((await rootsOf(agent)).Roots.length, 2);
  skip(agent, 72 * HOUR_MS);
  await eventually("the old root is gone", async () => (await rootsOf(agent)).Roots.length === 1);
  assert.equal((await rootsOf(agent)).Roots[0]?.IntermediateCerts, null);
});

test("the leader replaces a CA root before it expires", async (t) => {
  const agent = await start(t, { settings: { connect: { ca_config: { leaf_cert_ttl: "1h", root_cert_ttl: "10h" } } } });
  const old = (await rootsOf(agent)).Roots[0] as CaRoot;
  await agent.settle();
  skip(agent, 8.1 * HOUR_MS);
  await eventually("another root is active", async () => (await rootsOf(agent)).ActiveRootID !== old.ID);
  assert.ok(chainsTo((await leafOf(agent)).CertPEM, old.RootCert));
});

test("an imported CA key appears in no reply, log or snapshot", async (t) => {
  const PrivateKey = await pki.generateKey();
  const terms = { serial: 2n ** 100n, notBeforeMs: Date.UTC(2029, 0), notAfterMs: Date.UTC(2040, 0) };
  const RootCert = await pki.createAuthority(PrivateKey, { commonName: "Ours", ...terms });
  const agent = await start(t, { settings: { connect: { ca_config: { private_key: PrivateKey } } } });
  await rootsOf(agent);
  await ok(agent.fetch("PUT", CONFIG, consul({ PrivateKey, RootCert })));
  await ok(agent.fetch("PUT", CONFIG, (await agent.fetch("GET", CONFIG)).text));
  assert.equal((await rootsOf(agent)).Roots[0]?.RootCert, RootCert);
  assert.ok(chainsTo((await leafOf(agent)).CertPEM, RootCert));
  const line = (pem: string): string => pem.split("\n")[1] as string;
  const stored = [
    gunzipSync((await agent.fetch("GET", "/v1/snapshot")).bytes),
    Buffer.from(encode((await agent.platform.log.load()).entries)),
  ];
  for (const bytes of stored)
    assert.deepEqual([bytes.includes(line(RootCert)), bytes.includes(line(PrivateKey))], [true, false]);
  for (const path of [CONFIG, ROOTS, "/v1/agent/self"])
    assert.ok(!(await agent.fetch("GET", path)).text.includes(line(PrivateKey)));
  assert.ok(!JSON.stringify(agent.platform.logs).includes(line(PrivateKey)));
});

test("the CA configuration is read back as written, and a config file's CA gets Consul's defaults", async (t) => {
  const agent = await start(t, { settings: { connect: { ca_config: { leaf_cert_ttl: "2h" } } } });
  const read = async (): Promise<object> => ({ ...(await agent.fetch("GET", CONFIG)).json().Config });
  await rootsOf(agent);
  assert.deepEqual(await read(), { IntermediateCertTTL: "8760h", LeafCertTTL: "2h", RootCertTTL: "87600h" });
  for (const [Config, hours] of [
    [{ LeafCertTTL: "5h" }, 5],
    [{}, 72],
    [{ leaf_cert_ttl: "180m", PrivateKey: "", RootCert: "", RootCertTTL: null, RotationPeriod: "1h" }, 3],
    [{ PrivateKeyBits: "256", CSRMaxPerSecond: 0 }, 72],
  ] as const) {
    for (const query of ["", "?rotate"]) {
      await ok(agent.fetch("PUT", CONFIG + query, consul(Config)));
      assert.deepEqual(await read(), Config);
    }
    const { ValidAfter, ValidBefore } = await leafOf(agent);
    assert.equal(Math.floor((Date.parse(ValidBefore) - Date.parse(ValidAfter)) / HOUR_MS), hours);
  }
});

test("an invalid CA configuration is refused and changes nothing", async (t) => {
  const agent = await start(t);
  const before = await rootsOf(agent);
  const PrivateKey = await pki.generateKey();
  const RootCert = before.Roots[0]?.RootCert;
  for (const [body, message] of [
    [{ Provider: "vault" }, /"vault" is not supported/],
    [{ ...consul(), State: { a: "b" } }, /read-only/],
    [consul({ LeafCertTTL: "1m" }), /between 1h/],
    [consul({ LeafCertTTL: [] }), /invalid LeafCertTTL/],
    [consul({ RootCertTTL: "73h" }), /three times/],
    [consul({ PrivateKeyBits: 100 }), /key length/],
    [consul({ PrivKey: PrivateKey }), /only be given/],
    [consul({ PrivateKey, RootCert }), /does not belong/],
    [consul({ cluster_id: "11111111-2222-3333-4444-555555555555" }), /cannot be changed/],
  ] as const)
    assert.match((await agent.fetch("PUT", CONFIG, body)).text, message);
  assert.deepEqual(await rootsOf(agent), before);
});

test("CVE-2022-40716, CVE-2021-37219: an issued certificate has only the requester's URI and no server name", async (t) => {
  const { agent, fetch } = await start(t);
  const key = await pki.generateKey();
  const sign = async (kind: "service" | "node", names: Partial<CertificateNames>): Promise<unknown> =>
    caOf(agent).authority.sign({ kind, name: "a", csr: await pki.createRequest(key, names) });
  const service = "spiffe://x/ns/default/dc/dc1/svc/a";
  const node = "spiffe://x/agent/client/dc/dc1/id/a";
  await sign("node", { uris: [node], dnsNames: ["client.dc1.consul", "server.example.com"] });
  await assert.rejects(sign("service", { uris: [service, `${service}dmin`] }), /number of URIs: 2/);
  for (const uri of [`${service}dmin`, node, service.replace("dc1", "dc2"), "spiffe://x/agent/server/dc/dc1"])
    await assert.rejects(sign("service", { uris: [uri] }), /must be a SPIFFE ID/);
  await assert.rejects(sign("service", { uris: [service], dnsNames: ["a.test"] }), /cannot have DNS names/);
  for (const name of [
    "server.dc1.consul",
    "SERVER.dc2.Consul",
    "*.dc1.consul",
    "s*.dc1.consul",
    "server.dc1.consul.",
    "n.server.dc1.consul",
  ])
    await assert.rejects(sign("node", { uris: [node], dnsNames: [name] }), /reserved for servers|not a valid DNS name/);
  for (const tail of ["a/b", "a%22", "*"]) assert.equal((await fetch("GET", LEAF + tail)).status, 400);
  assert.equal((await fetch("GET", LEAF)).status, 500);
});

test("certificate signing is rate limited", async (t) => {
  const agent = await start(t, { settings: { connect: { ca_config: { csr_max_per_second: 1 } } } });
  await leafOf(agent);
  let isDone = false;
  const second = leafOf(agent, "db").finally(() => (isDone = true));
  await assert.rejects(caOf(agent.agent).authority.sign({ kind: "service", name: "a", csr: "" }), /Rate limit/);
  await eventually("the second leaf is signed", () => isDone || agent.advance(100).then(() => false));
  await second;
});

import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { tlsRules } from "../../../../src/config/tls-config.ts";
import { loadPki } from "../../../../src/features/ca/pki/index.ts";
import { acceptedSubject, newSigningRequest } from "../../../../src/features/ca/signing-request.ts";
import { AgentAuthority, newAuthority } from "../../../../src/features/init/keys/agent-ca.ts";
import { testConfig, TestPlatform } from "../../../support/agent.ts";

const withNames = (...names: string[]) => testConfig({ settings: { tls: { server_dns_names: names } } });
const config = withNames("A.example.com.", "*.servers.test", "localhost");

test("the agent CA gives tls.server_dns_names only to servers", async () => {
  const host = new TestPlatform({});
  const authority = await AgentAuthority.open(await newAuthority(host), host);
  const server = await authority.forServer(config);
  const client = await authority.forClient(config, await (await loadPki()).publicKeyOf(server.key), []);
  const names = [server, client].map(({ chain }) =>
    new X509Certificate(chain).subjectAltName!.match(/(?<=DNS:)[^,]+/g),
  );
  assert.deepEqual(names, [
    ["server.dc1.consul", "localhost", "a.example.com", "*.servers.test"],
    ["client.dc1.consul", "localhost"],
  ]);
});

test("the service CA refuses a client agent every name that overlaps them", async () => {
  const ask = async (name: string) =>
    acceptedSubject(
      (await newSigningRequest({ kind: "node", name: "c" }, "dc1", { dnsNames: [name] })).request,
      config,
    );
  for (const name of ["a.EXAMPLE.com", "*.example.com", "x.servers.test", "*.servers.test"])
    await assert.rejects(ask(name), /reserved for servers/);
  for (const name of ["localhost", "b.example.com", "servers.test"]) await ask(name);
});

test("names that would not work are refused, and settings without an effect warn", () => {
  for (const name of ["", "*", "a.test:8501", "10.0.0.1", "server.dc2.consul", "*.dc2.consul"])
    assert.throws(() => withNames(name), /tls.server_dns_names/);
  const mistaken = testConfig({ settings: { auto_encrypt: { dns_san: ["a.test"] } } });
  const warnings: string[] = [];
  for (const each of [
    config,
    { ...mistaken, server: false },
    { ...mistaken, tls: { ...mistaken.tls, isManaged: true } },
  ])
    tlsRules(each, [], warnings);
  assert.deepEqual(warnings, [
    'tls.server_dns_names adds no name to this agent\'s certificate: it is for servers from "init"',
    "auto_encrypt.dns_san has no effect on a server: use tls.server_dns_names",
  ]);
});

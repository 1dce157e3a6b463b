import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test } from "node:test";
import { loadPki } from "../../src/features/ca/pki/index.ts";
import { text } from "../../src/util/bytes.ts";
import type { Ran } from "./fake-io.ts";
import { run } from "./fake-io.ts";

const DAY_MS = 86_400_000;
const pki = await loadPki();
const file = ({ io }: Ran, name: string): string => text(io.files.get(name)!);

/** Runs a command among the files that an earlier one left. */
function after(earlier: Ran, line: string, days: number = 0): Promise<Ran> {
  return run(line, {}, (io) => {
    for (const [name, bytes] of earlier.io.files) io.files.set(name, bytes);
    io.advance(days * DAY_MS);
  });
}

test("`tls ca create` writes a CA certificate and an owner-only key file", async () => {
  const made = await run("tls ca create -domain=x -cluster-id=id -name-constraint -additional-name-constraint=y");
  assert.equal(made.out, "==> Saved x-agent-ca.pem\n==> Saved x-agent-ca-key.pem\n");
  assert.deepEqual([...made.io.modes.values()], [0o644, 0o600]);
  const info = pki.readCertificate(file(made, "x-agent-ca.pem"));
  assert.equal(info.commonName, `Consul Agent CA ${info.serial}`);
  assert.equal(info.notAfterMs, made.io.wall() + 1825 * DAY_MS);
  assert.deepEqual([info.uris, info.permittedDomains], [["spiffe://id.x"], ["y", "x", "localhost"]]);
});

test("`tls cert create` names its files by role and sequence number", async () => {
  let ran = await run("tls ca create");
  for (const [flags, stem, names] of [
    ["-server", "dc1-server-consul-0", "server.dc1.consul localhost 127.0.0.1"],
    ["-server -node=n", "dc1-server-consul-1", "n.server.dc1.consul server.dc1.consul localhost 127.0.0.1"],
    ["-client -dc=b -additional-ipaddress=::1", "b-client-consul-0", "client.b.consul localhost ::1 127.0.0.1"],
    ["-cli -additional-dnsname=a.test", "dc1-cli-consul-0", "a.test cli.dc1.consul localhost"],
  ]) {
    ran = await after(ran, `tls cert create ${flags}`);
    const info = pki.readCertificate(file(ran, `${stem}.pem`));
    assert.equal([...info.dnsNames, ...info.ipAddresses].join(" "), names);
    assert.equal(info.publicKey, await pki.publicKeyOf(file(ran, `${stem}-key.pem`)));
    const leaf = new X509Certificate(info.pem);
    const root = new X509Certificate(file(ran, "consul-agent-ca.pem"));
    assert.ok(leaf.issuer === root.subject && leaf.verify(root.publicKey));
  }
});

test("a refused tls command writes nothing", async () => {
  const made = await run("tls ca create -name-constraint -days=2");
  const rows: [line: string, err: RegExp, days?: number][] = [
    ["ca create", /^consul-agent-ca.pem already exists/],
    ["ca create -domain=../x", /Invalid -domain/],
    ["cert create", /either -server, -client, or -cli/],
    ["cert create -server -cli", /either -server, -client, or -cli/],
    ["cert create -client -node=n", /-node requires -server/],
    ["cert create -cli -days=0", /at least 1/],
    ["cert create -cli -domain=x", /Error reading CA: open x-agent-ca.pem/],
    ["cert create -cli -key=consul-agent-ca.pem", /no PEM-encoded private key/],
    ["cert create -cli -additional-ipaddress=x", /invalid IP address "x"/],
    ["cert create -cli -additional-dnsname=notconsul", /may not sign for "notconsul"/],
    ["cert create -cli", /only valid from/, 3],
  ];
  for (const [line, err, days] of rows) {
    const ran = await after(made, `tls ${line}`, days);
    assert.deepEqual([ran.code, ran.out, ran.io.modes.size], [1, "", 0], line);
    assert.match(ran.err, err);
  }
});

// Chains that companies have and Go accepts: an intermediate as the only authority, and anyExtendedKeyUsage.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { readFileSync, writeFileSync } from "node:fs";
import { createSecureServer } from "node:http2";
import type { AddressInfo } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import type { DetailedPeerCertificate, TLSSocket } from "node:tls";
import { cliFetch } from "../../../../runtimes/node/cli/fetch.ts";
import { listenPeers } from "../../../../runtimes/node/peers.ts";
import { NodePlatform } from "../../../../runtimes/node/platform.ts";
import { chainFault, isPlainVersion3 } from "../../../../runtimes/node/tls/deno-chain.ts";
import { httpsFetch } from "../../../../runtimes/node/tls/outside-fetch.ts";
import { certificateWarnings } from "../../../../runtimes/node/tls/certificate-self-test.ts";
import { isUnusualButValid } from "../../../../runtimes/node/tls/unusual-chain.ts";
import { MemoryBlobs, MemoryLogStore } from "../../../../src/host/memory-store.ts";
import { encodeAnswer } from "../../../../src/rpc/wire/envelope.ts";
import { fixture, holder, LOCAL } from "./support.ts";

const { dir, portOf } = await fixture();
const CA = "basicConstraints=critical,CA:TRUE";
const ANY = "extendedKeyUsage=anyExtendedKeyUsage";
const EC = "-newkey ec -pkeyopt ec_paramgen_curve:";
const PSS = "-sigopt rsa_padding_mode:pss -sigopt rsa_pss_saltlen:digest";
const NAMES = "subjectAltName=DNS:server.dc1.consul,DNS:localhost,IP:127.0.0.1,IP:192.0.2.7";

interface Made {
  file: string;
  pem: string;
  /** The certificate and its issuers, without the root. */
  cert: string;
  key: string;
  files: { cert_file: string; key_file: string };
}

let count = 0;
/** @param more extensions, and options of OpenSSL, which start with a dash */
function make(name: string, issuer: Made | null, ...more: string[]): Made {
  const [file, key_file, cert_file] = ["pem", "key", "chain"].map((end) => join(dir, `${count}.${end}`)) as [
    string,
    string,
    string,
  ];
  count += 1;
  const line = "req -config /dev/null -x509 -nodes -days 2".split(" ");
  if (!more.some((each) => each.startsWith("-newkey"))) more.push(`${EC}P-256`);
  if (issuer !== null) line.push("-CA", issuer.file, "-CAkey", issuer.files.key_file);
  line.push("-subj", `/CN=${name}`, "-keyout", key_file, "-out", file);
  execFileSync(
    "openssl",
    [...line, ...more.flatMap((each) => (each.startsWith("-") ? each.split(" ") : ["-addext", each]))],
    { stdio: "pipe" },
  );
  const pem = readFileSync(file, "utf8");
  const cert = issuer === null ? "" : pem + issuer.cert;
  writeFileSync(cert_file, cert);
  return { file, pem, cert, key: readFileSync(key_file, "utf8"), files: { cert_file, key_file } };
}

const root = make("root", null, CA);
const a = make("A", root, CA);
const b = make("B", a, CA);
const plain = make("agent", b, NAMES);
const any = make("agent", b, NAMES, ANY);

const STRICT = { verify_incoming: true, verify_server_hostname: true };
const agent = (own: Made, trusted: Made) => holder({ ...own.files, ca_file: trusted.file, ...STRICT });

async function callAgent(from: Made, to: Made, trusted: Made): Promise<void> {
  const at = { ...LOCAL, security: agent(to, trusted).callSecurity() };
  const port = await portOf(listenPeers(async (_path, body) => encodeAnswer(body), at));
  await agent(from, trusted).peers!.call(`127.0.0.1:${port}`, "/raft/1/message", new Uint8Array(1), 20_000);
}

async function callApi(from: Made, to: Made, trusted: Made): Promise<void> {
  const handle = () => ({ status: 200, headers: ["Connection", "close"], body: "ok" });
  const port = await portOf(agent(to, trusted).listenHttps(handle, { ...LOCAL, connectionsPerClientMax: 0 }));
  const send = cliFetch({ ca: trusted.pem, cert: from.cert, key: from.key });
  assert.equal(await (await send(`https://127.0.0.1:${port}/`)).text(), "ok");
}

const { signal } = new AbortController();
const GET = { method: "GET", headers: [], body: "", followRedirects: false, signal };

/** Tries each kind of client against a server with this certificate, and returns those that reached it. */
async function clientsThatTrust({ cert, key }: Made, trusted: Made, tlsServerName = "localhost"): Promise<string[]> {
  const server = createSecureServer({ cert, key, allowHTTP1: true }, (_request, reply) => void reply.end());
  await once(server.on("sessionError", () => {}).listen(0, "127.0.0.1"), "listening");
  const { port } = server.address() as AddressInfo;
  const url = `https://127.0.0.1:${port}/`;
  const tls = { tlsServerName, tlsSkipVerify: false };
  const { http, http2, tcp } = new NodePlatform({
    log: new MemoryLogStore(),
    blobs: new MemoryBlobs(),
    report: () => {},
    wake: () => {},
    tls: holder({ ca_file: trusted.file }, { enable_agent_tls_for_checks: true }),
  });
  const headers = { connection: "close" };
  const clients = {
    cli: () => cliFetch({ ca: trusted.pem, serverName: tlsServerName })(url, { headers }),
    http: () => http.request({ ...GET, ...tls, url }),
    http2: () => http2.ping({ address: `127.0.0.1:${port}`, tls, signal }),
    tcp: () => tcp.connect("127.0.0.1", port, 30_000, tls),
    login: () => http.request({ ...GET, ...tls, url, caCert: trusted.pem, withoutAgentTls: true }),
    storage: () => httpsFetch([trusted.pem], {})(new Request(url, { headers })),
  };
  const results = await Promise.allSettled(Object.values(clients).map((send) => send()));
  server.close();
  return Object.keys(clients).filter((_, at) => results[at]!.status === "fulfilled");
}

const ALL = ["cli", "http", "http2", "tcp", "login", "storage"];

const ACCEPTED: Record<string, () => [own: Made, trusted: Made]> = {
  "a chain that ends at a trusted intermediate": () => [plain, a],
  "a certificate that is itself trusted": () => [plain, plain],
  "a certificate with anyExtendedKeyUsage": () => [any, a],
  "an intermediate with anyExtendedKeyUsage": () => [make("agent", make("C", root, CA, ANY), NAMES), root],
  "a certificate that is marked as a CA": () => [make("agent", b, NAMES, CA), root],
};
for (const [what, made] of Object.entries(ACCEPTED))
  test(`TLS: ${what} works between agents, on the API and for every client`, async () => {
    const [own, trusted] = made();
    await callAgent(own, own, trusted);
    await callApi(own, own, trusted);
    assert.deepEqual(await clientsThatTrust(own, trusted), ALL);
    assert.deepEqual(await certificateWarnings(agent(own, trusted).state), []);
  });

const under = (issuer: Made): Made => make("agent", issuer, NAMES, ANY);
const REFUSED: Record<string, () => Made> = {
  "a sibling of the trusted intermediate": () => make("agent", make("other", root, CA), NAMES),
  "anyExtendedKeyUsage under a sibling of the trusted intermediate": () => under(make("other", root, CA)),
  "anyExtendedKeyUsage under another CA with the trusted CA's name": () => under(make("A", null, CA)),
  "anyExtendedKeyUsage under a certificate that is not a CA": () => under(make("leaf", a, NAMES)),
  "anyExtendedKeyUsage under a CA that may not sign": () => under(make("C", a, CA, "keyUsage=digitalSignature")),
  "anyExtendedKeyUsage under a CA for mail": () => under(make("C", a, CA, "extendedKeyUsage=emailProtection")),
  "anyExtendedKeyUsage on a path that is too long": () => under(make("D", make("C", a, `${CA},pathlen:0`), CA)),
  "anyExtendedKeyUsage with a violated name constraint": () =>
    under(make("C", a, CA, "nameConstraints=permitted;DNS:x.test")),
};
for (const [what, made] of Object.entries(REFUSED))
  test(`TLS: ${what} is refused`, async () => {
    const bad = made();
    await assert.rejects(callAgent(bad, plain, a), /certificate/);
    await assert.rejects(callAgent(plain, bad, a), /certificate/);
    await assert.rejects(callApi(bad, plain, a));
    assert.deepEqual(await clientsThatTrust(bad, a), []);
  });

test("TLS: a server name must match, and may be an IP address", async () => {
  // A storage has no server name of its own.
  for (const own of [plain, any]) {
    assert.deepEqual(await clientsThatTrust(own, a, "192.0.2.7"), ALL);
    for (const wrong of ["192.0.2.8", "other.test"])
      assert.deepEqual(await clientsThatTrust(own, a, wrong), ["storage"]);
  }
  assert.deepEqual(await clientsThatTrust(make("agent", a, "subjectAltName=DNS:localhost"), a, ""), []);
});

test("TLS: a warning names a certificate that this runtime would refuse", async () => {
  const warnings = async (own: Made) => (await certificateWarnings(agent(own, a).state)).join();
  const constrained = under(make("C", a, CA, "nameConstraints=permitted;DNS:consul,permitted;DNS:localhost"));
  assert.match(await warnings(constrained), /refuses cert_file \S+chain for a server/);
  assert.match(await warnings(make("agent", a, NAMES, "extendedKeyUsage=serverAuth")), /for a client/);
  for (const key of ["-newkey rsa:2048", `${EC}P-256`])
    for (const usage of ["keyEncipherment", "keyAgreement", "critical,dataEncipherment"]) {
      // Bun cannot even load some of them.
      const said = await warnings(make("agent", a, NAMES, key, `keyUsage=${usage}`)).catch(String);
      assert.match(said, /\S+chain: its key usage lacks digitalSignature/);
    }
  assert.equal(await warnings(make("agent", a, NAMES, "keyUsage=digitalSignature")), "");
  // The agent's own authorities need not be those of its certificate.
  assert.equal(await warnings(make("agent", root, NAMES)), "");
});

const derOf = ({ pem }: Made): Buffer => Buffer.from(new X509Certificate(pem).raw);
const peerOf = ([raw, ...issuers]: Buffer[]): DetailedPeerCertificate =>
  ({ raw, issuerCertificate: raw && peerOf(issuers) }) as DetailedPeerCertificate;

/** Asks the verifier alone. In a handshake, the runtime may hide its mistake by refusing first. */
function verifies(chain: (Made | Buffer)[], trusted: Made = a): boolean {
  const peer = peerOf(chain.map((each) => ("pem" in each ? derOf(each) : each)));
  const socket = { getPeerCertificate: () => peer } as unknown as TLSSocket;
  return isUnusualButValid(socket, [new X509Certificate(trusted.pem)], "server");
}

test("the TLS verifier refuses weak keys, weak signatures and unknown critical extensions", () => {
  const rsa = make("C", a, CA, "-newkey rsa:2048");
  const signedBy = (issuer: Made, ...more: string[]) => verifies([make("agent", issuer, NAMES, ANY, ...more), issuer]);
  const withIssuer = (...more: string[]) => signedBy(make("C", a, CA, ...more));
  const accepted = [signedBy(rsa), withIssuer(`${EC}P-384`), withIssuer("1.2.3.4=DER:0500")];
  assert.deepEqual(accepted, [true, true, true]);
  // Deno cannot check a PSS signature.
  if (!("Deno" in globalThis)) assert.ok(signedBy(rsa, PSS));
  const refused = {
    sha1: signedBy(rsa, "-sha1"),
    sha1WithPss: signedBy(rsa, "-sha1", PSS),
    shortRsa: withIssuer("-newkey rsa:1024"),
    smallCurve: withIssuer(`${EC}P-192`),
    inIssuer: withIssuer("1.2.3.4=critical,DER:0500"),
    inLeaf: signedBy(rsa, "1.2.3.4=critical,DER:0500"),
    notCa: signedBy(make("C", a, "basicConstraints=CA:FALSE")),
  };
  for (const [what, isAccepted] of Object.entries(refused)) assert.equal(isAccepted, false, what);
});

test("the TLS verifier checks each certificate's signature and validity period, and the root's constraints", () => {
  const damaged = (made: Made): Buffer =>
    derOf(made).map((byte, at, all) => byte ^ Number(at === all.length - 1)) as Buffer;
  const links = (...more: string[][]): Made[] => {
    const top = make("top", null, CA, ...more[0]!);
    const middle = make("middle", top, CA, ...more[1]!);
    return [make("agent", middle, NAMES, ANY, ...more[2]!), middle, top];
  };
  const [leaf, middle, top] = links([], [], []) as [Made, Made, Made];
  assert.deepEqual([verifies([damaged(leaf), middle], top), verifies([leaf, damaged(middle)], top)], [false, false]);
  const tooLong = make("top", null, `${CA},pathlen:0`);
  const below = make("middle", tooLong, CA);
  assert.deepEqual([verifies([under(tooLong)], tooLong), verifies([under(below), below], tooLong)], [true, false]);
  const { now } = Date;
  const inHours = (hours: number, chain: Made[]): boolean => {
    Date.now = () => now() + hours * 3_600_000;
    try {
      return verifies(chain, chain[2]);
    } finally {
      Date.now = now;
    }
  };
  assert.deepEqual(
    [-1, 0, 36].map((hours) => inHours(hours, [leaf, middle, top])),
    [false, true, true],
  );
  for (const short of [0, 1, 2])
    assert.equal(inHours(36, links(...[0, 1, 2].map((at) => (at === short ? ["-days 1"] : [])))), false);
});

test("on Deno, a certificate in an unusual DER encoding is refused because its constraints would go unread", () => {
  const recoded = (der: Buffer): Buffer[] => [
    Buffer.concat([der, Buffer.alloc(2)]),
    Buffer.concat([Buffer.from([0x30, 0x83, 0]), der.subarray(2)]),
  ];
  const leaf = derOf(any);
  const issuer = derOf(b);
  assert.deepEqual([leaf, ...recoded(leaf)].map(isPlainVersion3), [true, false, false]);
  if (!("Deno" in globalThis)) return;
  const leads = (...chain: Buffer[]) => chainFault(peerOf(chain), [new X509Certificate(a.pem)], "server") === null;
  assert.ok(leads(leaf, issuer));
  for (const copy of recoded(leaf)) assert.deepEqual([leads(copy, issuer), verifies([copy, issuer])], [false, false]);
  for (const copy of recoded(issuer)) assert.equal(leads(leaf, copy), false);
});

// Who gets a certificate: ACLs, auto_encrypt and auto_config. Real TLS is in
// test/features/ca/auto-certificates.slow.ts.
import assert from "node:assert/strict";
import { X509Certificate } from "node:crypto";
import { test, type TestContext } from "node:test";
import { introduce, type EnrolmentReply } from "../../../src/features/ca/enrolment-call.ts";
import { SECRET_PATH } from "../../../src/features/ca/key-encryption-secrets.ts";
import { newSigningRequest } from "../../../src/features/ca/signing-request.ts";
import { MemoryBlobs } from "../../../src/host/memory-store.ts";
import type { AgentTls, Peers } from "../../../src/platform.ts";
import { FORWARD_PATH } from "../../../src/rpc/forward/forward-request.ts";
import { callerRefusal, serverRefusal } from "../../../src/rpc/seal/tls-policy.ts";
import { type TestAgent, testConfig } from "../../support/agent.ts";
import { eventually } from "../../support/eventually.ts";
import { authorizing, introToken } from "./intro-token.ts";
import { CONFIG, HOUR_MS, LEAF, ok, ROOTS, setBack, skip, start } from "./support.ts";

const ROOT = "99999999-2222-3333-4444-555555555555";
const acl = { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } };
const FILES = { ca_file: "ca.pem", cert_file: "cert.pem", key_file: "key.pem" };
const CLIENT = [
  "-data-dir=/unused",
  "-node=c1",
  "-node-id=22222222-2222-2222-2222-222222222222",
  "-retry-join=127.0.0.1:8301",
  "-serf-lan-port=9301",
];
const AUTO_ENCRYPT = { ca_file: "ca.pem", auto_encrypt: { tls: true } };

const fakeTls = (chains: string[] = []): AgentTls => ({
  setCertificate: (chain) => void chains.push(chain),
  setRoots: () => {},
  expiries: () => [],
  fetchGateway: () => assert.fail(),
});
const startServer = (t: TestContext, settings: object): Promise<TestAgent> =>
  start(t, { settings: { ...FILES, ...settings }, platform: { tls: fakeTls() } });
const peersOf = ({ running }: TestAgent): Peers => ({
  call: (_address, path, body) => running.peer(path, body, "127.0.0.1"),
});

async function tokenWith(server: TestAgent, Name: string, Rules: string): Promise<string> {
  await ok(server.fetch("PUT", `/v1/acl/policy?token=${ROOT}`, { Name, Rules }));
  return (await ok(server.fetch("PUT", `/v1/acl/token?token=${ROOT}`, { Policies: [{ Name }] }))).json().SecretID;
}

test("CVE-2020-28053: the CA configuration needs operator:write, and a cached leaf certificate needs service:write", async (t) => {
  const server = await startServer(t, { acl });
  const token = await tokenWith(
    server,
    "p",
    'operator = "read" service "web" { policy = "write" } service "db" { policy = "read" }',
  );
  for (const path of [CONFIG, `${LEAF}db`]) await ok(server.fetch("GET", `${path}?token=${ROOT}`));
  for (const [method, path, status] of [
    ["GET", CONFIG, 403],
    ["PUT", CONFIG, 403],
    ["GET", `${LEAF}db`, 403],
    ["GET", `${LEAF}web`, 200],
  ] as const)
    assert.equal((await server.fetch(method, `${path}?token=${token}`, {})).status, status, path);
  await ok(server.fetch("GET", ROOTS));
});

test("auto_encrypt needs allow_tls and node:write", async (t) => {
  for (const [settings, node, refusal] of [
    [{ auto_config: authorizing() }, "c1", /allow_tls is not set/],
    [{ auto_encrypt: { allow_tls: true } }, "c2", /node:write/],
    [{ auto_encrypt: { allow_tls: true } }, "c1", /^undefined$/],
  ] as const) {
    const server = await startServer(t, { acl, ...settings });
    const tokens = { agent: await tokenWith(server, "p", `node "${node}" { policy = "write" }`) };
    const { platform } = await start(t, {
      flags: CLIENT,
      settings: { ...AUTO_ENCRYPT, acl: { enabled: true, tokens } },
      platform: { tls: fakeTls(), peers: peersOf(server) },
    });
    const line = platform.logs.find(({ message }) => message.startsWith("auto_encrypt"));
    assert.ok(line);
    assert.match(String(line.fields?.["error"]), refusal);
  }
});

test("a client agent renews its certificate in time, and reuses it on restart while servers are down", async (t) => {
  const server = await startServer(t, {
    auto_encrypt: { allow_tls: true },
    connect: { ca_config: { leaf_cert_ttl: "1h" } },
  });
  const chains: string[] = [];
  const options = { flags: CLIENT, settings: AUTO_ENCRYPT, blobs: new MemoryBlobs(), seed: 2 };
  const client = await start(t, { ...options, platform: { tls: fakeTls(chains), peers: peersOf(server) } });
  const tick = () => Promise.all([server.advance(1), client.advance(1)]).then(() => false);
  await eventually("the client watches the roots", () => server.agent.server.blocked > 0 || tick());
  assert.equal(chains.length, 1);
  for (const each of [server, client]) skip(each, 0.91 * HOUR_MS);
  await eventually("the client has renewed", () => chains.length === 2 || tick());
  await client.stop();
  await start(t, { ...options, platform: { tls: fakeTls(chains) } });
  assert.deepEqual(
    chains.map((chain) => chains.indexOf(chain)),
    [0, 1, 1],
  );
});

for (const isRestarted of [false, true])
  test(`a client agent renews its certificate after the clock went back${isRestarted ? " while it was off" : ""}`, async (t) => {
    const server = await startServer(t, { auto_encrypt: { allow_tls: true } });
    const chains: string[] = [];
    const platform = { tls: fakeTls(chains), peers: peersOf(server) };
    const options = { flags: CLIENT, settings: AUTO_ENCRYPT, blobs: new MemoryBlobs(), seed: 2, platform };
    // The first client agent starts a day ahead of the next.
    skip(server, 24 * HOUR_MS);
    const wall = () => server.platform.wall();
    let client = await start(t, { ...options, platform: { ...platform, wall } });
    const tick = (ms: number) => Promise.all([server.advance(ms), client.advance(ms)]).then(() => false);
    await eventually("the client watches the roots", () => server.agent.server.blocked > 0 || tick(1));
    if (isRestarted) await client.stop();
    setBack(server, 24 * HOUR_MS);
    if (isRestarted) client = await start(t, { ...options, seed: 3, platform: { ...platform, wall } });
    const wentBackMs = wall();
    await eventually("the client has renewed", () => new Set(chains).size === 2 || tick(isRestarted ? 1 : 10_000));
    assert.ok(wall() - wentBackMs < HOUR_MS);
    assert.ok(Date.parse(new X509Certificate(chains.at(-1)!).validFrom) <= wall());
  });

test("CVE-2021-41803: an intro token enrols only its own node, even with special characters in the name", async (t) => {
  const server = await startServer(t, { acl, auto_config: authorizing() });
  const ask = async (node: string, jwt: string, name = "a"): Promise<EnrolmentReply> => {
    const { request } = await newSigningRequest({ kind: "node", name }, "dc1");
    return introduce(peersOf(server), "", { node, jwt, csr: request.csr, wantsSettings: true });
  };
  const jwt = introToken({ sub: "a" });
  for (const node of ['b" or value.node != "', "a/b", "a*", "a|b", "${node}", ""])
    await assert.rejects(ask(node, jwt), /node name .* cannot be used/s);
  await assert.rejects(ask("b", jwt, "b"), /Failed JWT claim assertion/);
  await assert.rejects(ask("a", introToken({})), /Failed JWT claim assertion/);
  await assert.rejects(ask("a", jwt, "b"), /must be a SPIFFE ID/);
  for (const bad of [
    "",
    `${jwt.slice(0, -8)}AAAAAAAA`,
    introToken({ sub: "a", exp: 2 }),
    introToken({ sub: "a", iss: "x" }),
  ])
    await assert.rejects(ask("a", bad), /Failed JWT authorization/);
  assert.doesNotMatch((await ok(server.fetch("GET", `/v1/acl/tokens?token=${ROOT}`))).text, /NodeName/);
  const { settings } = await ask("a", jwt);
  const { agent } = testConfig({ flags: CLIENT, settings: { ...settings } }).acl.tokens;
  const { Local, NodeIdentities } = (await ok(server.fetch("GET", `/v1/acl/token/self?token=${agent}`))).json();
  assert.equal(JSON.stringify([Local, NodeIdentities]), '[true,[{"NodeName":"a","Datacenter":"dc1"}]]');
});

test("auto_config accepts node names with underscores and dots, and a dot is not a wildcard", async (t) => {
  for (const assertion of ['value.node == "${node}"', 'value.node matches "^${node}$"']) {
    const server = await startServer(t, { acl, auto_config: authorizing(assertion) });
    const ask = async (node: string, sub: string): Promise<EnrolmentReply> => {
      const { request } = await newSigningRequest({ kind: "node", name: node }, "dc1");
      return introduce(peersOf(server), "", { node, jwt: introToken({ sub }), csr: request.csr, wantsSettings: true });
    };
    for (const Node of ["db_1", "_db", "DB-1.example.com"]) {
      const { settings } = await ask(Node, Node);
      const { agent } = testConfig({ flags: CLIENT, settings: { ...settings } }).acl.tokens;
      await ok(server.fetch("PUT", `/v1/catalog/register?token=${agent}`, { Node, Address: "127.0.0.2" }));
    }
    await assert.rejects(ask("db.1", "db_1"), /Failed JWT claim assertion/);
  }
});

test("CVE-2021-32574: issued certificates cannot pose as servers, even without verify_server_hostname", () => {
  const config = testConfig({ settings: { ...FILES, verify_incoming: true, verify_outgoing: true } });
  for (const [path, isAgent] of [
    ["agent/client/dc/dc1/id/a", true],
    ["ns/default/dc/dc1/svc/a", false],
  ] as const) {
    const peer = { kind: "verified", dnsNames: [], uris: [`spiffe://x.consul/${path}`], isIssued: true } as const;
    assert.notEqual(serverRefusal(config, peer, "dc1"), null);
    assert.notEqual(callerRefusal(config, peer, SECRET_PATH), null);
    assert.equal(callerRefusal(config, peer, FORWARD_PATH) === null, isAgent);
  }
});

test("incomplete certificate enrolment settings fail the agent's start", async (t) => {
  for (const [settings, message] of [
    [{ auto_encrypt: { tls: true } }, /needs ca_file/],
    [{ auto_encrypt: { tls: true, ip_san: ["x"] } }, /not an IP address/],
    [{ auto_config: { enabled: true } }, /verify_outgoing[^]*server_addresses/],
    [{ auto_config: authorizing() }, /for client agents/],
    [{ connect: { ca_secrets: ["short"] } }, /32 bytes/],
  ] as const)
    assert.throws(() => testConfig({ flags: CLIENT, settings }), message);
  for (const assertion of ["value.node ==", 'value.node == "${nod}"'])
    await assert.rejects(startServer(t, { auto_config: authorizing(assertion) }), /claim_assertions/);
});

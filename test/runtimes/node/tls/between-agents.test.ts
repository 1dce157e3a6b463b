// TLS on the server, gossip and gateway ports, with real sockets.
import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { X509Certificate } from "node:crypto";
import { once } from "node:events";
import { Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { dial } from "../../../../runtimes/node/peers/dialler.ts";
import { listenGateway } from "../../../../runtimes/node/peers/gateway-listener.ts";
import { withGossip } from "../../../../runtimes/node/peers/call-client.ts";
import { listenGossip } from "../../../../runtimes/node/peers/gossip-listener.ts";
import { dialledPeers, listenPeers } from "../../../../runtimes/node/peers.ts";
import type { NodeTls } from "../../../../runtimes/node/tls/agent-tls.ts";
import { OutgoingConnections } from "../../../../runtimes/node/tls/agent-connections.ts";
import type { StreamPeers } from "../../../../runtimes/peer-streams.ts";
import type { Peers, RunningAgent } from "../../../../src/index.ts";
import { decodeReply, encodeAnswer } from "../../../../src/rpc/wire/envelope.ts";
import { ENROLL_PATH } from "../../../../src/rpc/seal/tls-policy.ts";
import { eventually } from "../../../support/eventually.ts";
import { DAY_MS } from "../../../support/test-authority.ts";
import { configWith, fixture, holder, LOCAL } from "./support.ts";

const { dir, ours, other, server, client, portOf } = await fixture();
const remote = await ours.issue("server.dc2.consul");
const STRICT = { verify_incoming: true, verify_server_hostname: true };
const FORWARD = "/rpc/1/forward";
const RAFT = "/raft/1/message";
const SNAPSHOT = "/raft/1/snapshot";
const LAN = "/gossip/1/lan";
const WAN = "/gossip/1/wan";
const plain = { peers: withGossip(dialledPeers(dial)) };

let handled = 0;
function echo(_path: string, body: Uint8Array): Promise<Uint8Array> {
  handled += 1;
  return Promise.resolve(encodeAnswer(body));
}

/** Opens a server port, or the gossip port for `path`. */
async function serve(tls: NodeTls | null, path?: string): Promise<string> {
  const at = { ...LOCAL, security: tls?.callSecurity() };
  return `127.0.0.1:${await portOf(path === undefined ? listenPeers(echo, at) : listenGossip(echo, { ...at, path }))}`;
}

async function call({ peers }: { peers: Peers | null }, address: string, path: string, datacenter?: string, bytes = 3) {
  const body = Buffer.alloc(bytes, "abc");
  assert.ok(body.equals(decodeReply(await peers!.call(address, path, body, 20_000, undefined, datacenter))));
}

/** The call must not reach the agent, and the caller must know that. */
async function refused(calling: Promise<unknown>, message: RegExp, code = "unreachable"): Promise<void> {
  const before = handled;
  await assert.rejects(calling, { code, message });
  assert.equal(handled, before);
}

async function withStreams(tls: NodeTls, address: string): Promise<{ peers: StreamPeers }> {
  const peers = new OutgoingConnections(tls.state, () => {}).peers(FORWARD) as StreamPeers;
  await Promise.allSettled([call({ peers }, address, FORWARD)]);
  await eventually("the stream", () => peers.open === 1);
  return { peers };
}

test("TLS between agents: servers exchange large calls, as requests and over streams", async () => {
  const tls = holder({ ...server.files, ...STRICT });
  const address = await serve(tls);
  await call(tls, address, SNAPSHOT, undefined, 3_000_000);
  await call(await withStreams(tls, address), address, RAFT, undefined, 900_000);
});

test("without verify settings, agents use TLS when available and plain text otherwise", async () => {
  const tls = holder(server.files);
  await call(plain, await serve(tls), FORWARD);
  await call(tls, await serve(null), FORWARD);
  await call(tls, await serve(holder({ ...server.files, ...STRICT })), RAFT);
  await call(tls, await serve(null, LAN), LAN);
  await call(tls, await serve(holder({ ca_file: ours.file }), LAN), LAN);
});

test("TLS between agents: verify_incoming refuses plain text and missing, foreign or expired certificates", async () => {
  const address = await serve(holder({ ...server.files, verify_incoming: true }));
  await refused(call(plain, address, FORWARD), /did not use TLS/);
  await refused(call(holder({ ca_file: ours.file }), address, FORWARD), /no certificate/);
  for (const { files } of [await other.issue("a"), await ours.issue("a", { notAfterMs: Date.now() - DAY_MS })])
    await refused(call(holder({ ...files, ca_file: ours.file }), address, FORWARD), /verify_incoming/);
  await call(holder(client.files), address, FORWARD);
});

test("TLS between agents: verify_outgoing refuses a server with a foreign or expired certificate", async () => {
  for (const { files } of [await other.issue("a"), await ours.issue("a", { notAfterMs: Date.now() - DAY_MS })])
    await refused(
      call(holder({ ...client.files, verify_outgoing: true }), await serve(holder(files)), FORWARD),
      /not valid under ca_file/,
    );
});

test("TLS between agents: a forged version 1 certificate with the CA's issuer name is refused", async () => {
  const openssl = (line: string, ...more: string[]) =>
    execFileSync("openssl", [...line.split(" "), ...more], { cwd: dir, stdio: "ignore" });
  const { key_file } = server.files;
  openssl("req -x509 -out twin.pem -key", client.files.key_file, "-subj", `/${new X509Certificate(ours.pem).subject}`);
  openssl("req -new -subj /CN=forged -out forged.csr -key", key_file);
  openssl("x509 -req -in forged.csr -out forged.pem -set_serial 1 -CA twin.pem -CAkey", client.files.key_file);
  const address = await serve(holder({ key_file, cert_file: join(dir, "forged.pem") }));
  await refused(call(holder({ ...client.files, verify_outgoing: true }), address, FORWARD), /its certificate is not/);
});

test("CVE-2018-19653: verify_server_hostname alone requires TLS on every connection to servers", async () => {
  const tls = holder({ ca_file: ours.file, verify_server_hostname: true, verify_outgoing: false });
  const address = await serve(null);
  for (const path of [FORWARD, RAFT, SNAPSHOT]) await refused(call(tls, address, path), /TLS handshake failed/);
});

test("CVE-2019-9764: verify_server_hostname checks the server name against each call's target datacenter", async () => {
  const tls = holder({ ...server.files, ...STRICT });
  const misnamed = await ours.issue("server.dc1.consul", {
    dnsNames: ["server.dc1.consul.test", "x.server.dc1.consul"],
  });
  for (const { files } of [client, misnamed]) {
    const address = await serve(holder(files));
    for (const path of [FORWARD, RAFT, SNAPSHOT]) await refused(call(tls, address, path), /not server\.dc1\.consul$/);
  }
  const address = await serve(holder(remote.files));
  await call(tls, address, FORWARD, "dc2");
  await refused(call(tls, address, FORWARD), /not server\.dc1\.consul/);
  await refused(call(tls, address, FORWARD, "dc3"), /not server\.dc3\.consul/);
});

test("CVE-2021-37219: client agents and other datacenters cannot make server-only calls, even on a stream", async () => {
  const address = await serve(holder({ ...server.files, ...STRICT }));
  for (const { files } of [client, remote]) {
    const streaming = await withStreams(holder(files), address);
    for (const path of [RAFT, SNAPSHOT, "/raft/1/recovery", "/rpc/1/hello", "/rpc/1/read-index"])
      for (const caller of [holder(files), streaming]) await refused(call(caller, address, path), /not server\.dc1/);
    await call(streaming, address, FORWARD);
  }
});

test("CVE-2021-32574, CVE-2022-40716: an issued certificate needs one agent URI, and cannot pose as a server", async () => {
  const tls = holder({ ...server.files, ...STRICT });
  const address = await serve(tls);
  const agent = "spiffe://1.consul/agent/client/dc/dc1/id/a";
  const service = "spiffe://1.consul/ns/default/dc/dc1/svc/web";
  const issued = async (uris: string[]): Promise<NodeTls> => {
    const { cert, key } = await other.issue("server.dc1.consul", { uris });
    const enrolled = holder({ ca_file: ours.file });
    enrolled.setCertificate(cert, key);
    return enrolled;
  };
  await refused(call(await issued([agent]), address, FORWARD), /verify_incoming/);
  tls.setRoots([other.pem]);
  tls.prepareReload(tls.state.config)();
  await call(await issued([agent]), address, FORWARD);
  for (const uris of [[], [service], [agent, service]])
    await refused(call(await issued(uris), address, FORWARD), /not issued to an agent/);
  for (const uris of [[], [agent]]) {
    await refused(call(await issued(uris), address, RAFT), /cannot belong to a server/);
    await refused(call(tls, await serve(await issued(uris)), FORWARD), /cannot belong to a server/);
  }
});

test("only an auto_encrypt enrolment may call a server over TLS without a client certificate", async () => {
  const settings = { ...server.files, ...STRICT };
  const address = await serve(holder(settings, { auto_encrypt: { allow_tls: true } }));
  const newcomer = holder({ ca_file: ours.file });
  await call(newcomer, address, ENROLL_PATH);
  await refused(call(newcomer, address, FORWARD), /no certificate/);
  await refused(call(newcomer, address, ENROLL_PATH, undefined, 300_000), /./, "outcome-unknown");
  await refused(call(plain, address, ENROLL_PATH), /requires TLS/);
  await refused(call(newcomer, await serve(null), ENROLL_PATH), /handshake failed/);
  await refused(call(newcomer, await serve(holder(settings)), ENROLL_PATH), /no certificate/);
  assert.throws(() => newcomer.setCertificate(client.cert, server.key), /is not the key of/);
  newcomer.setCertificate(client.cert, client.key);
  await call(newcomer, address, FORWARD);
});

test("TLS between agents: a reload applies verify settings to connections that are already open", async () => {
  const tls = holder(server.files);
  const address = await serve(tls);
  const plainAddress = await serve(null);
  const anonymous = await withStreams(holder({ ca_file: ours.file }), address);
  await call(tls, plainAddress, FORWARD);
  tls.prepareReload(configWith({ ...server.files, ...STRICT }))();
  await refused(call(anonymous, address, FORWARD), /no certificate/);
  await refused(call(tls, plainAddress, FORWARD), /handshake failed/);
});

test("verify_gossip requires certificates in both directions, and server certificates on the WAN", async () => {
  const tls = holder({ ...server.files, ...STRICT, verify_gossip: true });
  const lan = await serve(tls, LAN);
  const wan = await serve(tls, WAN);
  await call(holder(client.files), lan, LAN);
  await call(holder(remote.files), wan, WAN);
  await refused(call(plain, lan, LAN), /verify_gossip/, "outcome-unknown");
  await refused(call(holder(client.files), wan, WAN), /verify_gossip/, "outcome-unknown");
  await refused(call(tls, await serve(null, LAN), LAN), /handshake failed/);
  await refused(call(tls, await serve(holder(client.files), WAN), WAN), /verify_gossip/);
});

test("a gateway and its caller verify each other's certificates", async () => {
  const gateway = { refusal: () => null, handle: echo } as unknown as RunningAgent["gateway"];
  const security = holder({ ...remote.files, ...STRICT }).callSecurity();
  const port = await portOf(listenGateway(async () => gateway, { ...LOCAL, security }));
  const post = (tls: NodeTls, datacenter: string) =>
    tls.fetchGateway(new Request(`https://127.0.0.1:${port}${FORWARD}`, { method: "POST", body: "a" }), datacenter);
  const tls = holder({ ...server.files, ...STRICT });
  assert.equal((await post(tls, "dc2")).status, 200);
  assert.equal((await post(holder({ ca_file: ours.file }), "dc2")).status, 496);
  await refused(post(tls, "dc3"), /not server\.dc3/);
  await refused(post(holder({ ca_file: other.file }), "dc2"), /not publicly trusted/);
});

/** Gives a port a connection that never begins its handshake. */
function stalledAt(tls: NodeTls, port: "server" | "gateway"): Socket {
  const socket = new Socket();
  tls.callSecurity(port === "gateway")!.accept(socket, () => assert.fail("it was served"));
  return socket;
}

const waiting = (timeout: string): NodeTls => holder(server.files, { limits: { rpc_handshake_timeout: timeout } });

test("a gateway waits longer for a handshake than a server port, but not for ever", async () => {
  const tls = waiting("500ms");
  const gateway = stalledAt(tls, "gateway");
  const serverPort = stalledAt(tls, "server");
  const closed: string[] = [];
  await Promise.all([
    once(gateway, "close").then(() => closed.push("gateway")),
    once(serverPort, "close").then(() => closed.push("server")),
  ]);
  assert.deepEqual(closed, ["server", "gateway"]);
});

test("a handshake timeout that is too long for a timer does not close the connection at once", async () => {
  const patient = [stalledAt(waiting("300h"), "gateway"), stalledAt(waiting("1000h"), "server")];
  await once(stalledAt(waiting("50ms"), "server"), "close");
  assert.deepEqual(
    patient.map((socket) => socket.destroyed),
    [false, false],
  );
  for (const socket of patient) socket.destroy();
});

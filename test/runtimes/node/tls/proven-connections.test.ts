// The gossip key on TLS connections, with real sockets: who may call without a seal, and who may not.
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { connect, createServer } from "node:tls";
import { cipher } from "../../../../runtimes/node/cipher.ts";
import { listenPeers } from "../../../../runtimes/node/peers.ts";
import { channelBinding } from "../../../../runtimes/node/tls/channel-binding.ts";
import type { PeerHandle } from "../../../../runtimes/peer-call-limits.ts";
import { decodeReply, encodeAnswer } from "../../../../src/rpc/wire/envelope.ts";
import { RefusalLog } from "../../../../src/rpc/seal/refusal-log.ts";
import { NOBODY, Seal } from "../../../../src/rpc/seal/seal.ts";
import { isSealed } from "../../../../src/rpc/seal/sealed-form.ts";
import { SealedDispatcher, SealedPeers } from "../../../../src/rpc/seal/sealed-peers.ts";
import { KEY, OTHER_KEY } from "../../../rpc/seal/seal-fixture.ts";
import { eventually } from "../../../support/eventually.ts";
import { fixture, holder, LOCAL } from "./support.ts";

const { server, portOf } = await fixture();
const PATH = "/rpc/1/forward";
const BODY = Uint8Array.of(1, 2, 3);
const TIMEOUT_MS = 20_000;

const secured = () => holder({ ...server.files, verify_incoming: true, verify_outgoing: true });

function keysOf(keys: Uint8Array[]) {
  const random = (length: number) => crypto.getRandomValues(new Uint8Array(length));
  const seal = new Seal({ keys, name: "agent", platform: { wall: Date.now, random, cipher } });
  const now = () => performance.now();
  return { seal, now, wall: Date.now, refusals: new RefusalLog(now, () => {}) };
}

const listen = async (handle: PeerHandle, tls = secured()) =>
  `127.0.0.1:${await portOf(listenPeers(handle, { ...LOCAL, security: tls.callSecurity() }))}`;

/** @param readsBinding false behaves like the releases up to 0.5.0 */
async function listener(keys = [KEY], { readsBinding = true } = {}) {
  const tls = secured();
  const options = keysOf(keys);
  const seen = { ran: 0, wasSealed: true };
  const run = (_path: string, body: Uint8Array, _from: string, hasKey: boolean) => {
    assert.ok(hasKey);
    seen.ran += 1;
    return Promise.resolve(encodeAnswer(body));
  };
  const dispatcher = new SealedDispatcher(run, options, false);
  const address = await listen((path, bytes, from, connection) => {
    seen.wasSealed = isSealed(bytes);
    return dispatcher.handle(path, bytes, from, readsBinding ? connection : undefined);
  }, tls);
  return { address, seen, tls, seal: options.seal };
}
type Listener = Awaited<ReturnType<typeof listener>>;

function caller(keys = [KEY]) {
  const options = keysOf(keys);
  const peers = new SealedPeers(secured().peers!, options);
  const call = async (address: string, body: Uint8Array = BODY) =>
    assert.ok(Buffer.from(body).equals(decodeReply(await peers.call(address, PATH, body, TIMEOUT_MS))));
  return { call, seal: options.seal };
}
type Caller = ReturnType<typeof caller>;

const untilProven = (from: Caller, to: Listener) =>
  eventually("the proof", () => from.call(to.address).then(() => !to.seen.wasSealed));

/** Opens a stream with a valid certificate, and without a key. */
async function keylessConnection(address: string) {
  const peers = secured().peers!;
  const planned = { address, path: PATH, body: BODY, datacenter: undefined, tracker: undefined };
  await peers.call(address, PATH, BODY, TIMEOUT_MS);
  await eventually("the stream", () => peers.connectionFor!(planned) !== null);
  return peers.connectionFor!(planned)!;
}

test("once a TLS connection has proved the key, small and large calls need no seal", async () => {
  const from = caller();
  const to = await listener();
  await untilProven(from, to);
  const { ran } = to.seen;
  await from.call(to.address, new Uint8Array(3_000_000).fill(7));
  assert.deepEqual(to.seen, { ran: ran + 1, wasSealed: false });
});

test("calls stay sealed if an end cannot read the channel binding", async () => {
  const from = caller();
  const to = await listener([KEY], { readsBinding: false });
  for (let calls = 1; calls <= 100; calls++) {
    await from.call(to.address);
    assert.deepEqual(to.seen, { ran: calls, wasSealed: true });
  }
});

test("a valid certificate with a wrong key is refused, however often it calls", async () => {
  const from = caller([OTHER_KEY]);
  const to = await listener();
  for (let i = 0; i < 20; i++) await assert.rejects(from.call(to.address), { subcode: "gossip-key" });
  assert.equal(to.seen.ran, 0);
});

test("a valid certificate without a key is refused, also beside a proven connection from its address", async () => {
  const to = await listener();
  await untilProven(caller(), to);
  const { ran } = to.seen;
  const reply = await (await keylessConnection(to.address)).call(PATH, BODY, TIMEOUT_MS);
  assert.throws(() => decodeReply(reply), { subcode: "gossip-key" });
  assert.equal(to.seen.ran, ran);
});

test("a relay with a valid certificate and no key can neither read calls nor make its own", async () => {
  const to = await listener();
  const onward = await keylessConnection(to.address);
  const relayed: Uint8Array[] = [];
  const relay = await listen((path, bytes) => {
    relayed.push(bytes.slice());
    return onward.call(path, bytes, TIMEOUT_MS);
  });
  const from = caller();
  for (let i = 0; i < 50; i++) await from.call(relay);
  assert.equal(relayed.length, 52, "the first probe, the proof and the calls");
  assert.ok(relayed.every(isSealed));
  const reply = await onward.call(PATH, BODY, TIMEOUT_MS);
  assert.throws(() => decodeReply(reply), { subcode: "gossip-key" });
  assert.equal(to.seen.ran, 50);
});

test("a listener that echoes a proof does not get calls without a seal", async () => {
  const to = await listener();
  const onward = await keylessConnection(to.address);
  const probeBytes = (await to.seal.request(PATH, NOBODY, onward.binding)).bytes.length;
  let echoed = 0;
  const mirror = await listen((path, bytes) => {
    assert.ok(isSealed(bytes));
    if (bytes.length !== probeBytes) return onward.call(path, bytes, TIMEOUT_MS);
    echoed += 1;
    return Promise.resolve(bytes);
  });
  const from = caller();
  for (let i = 0; i < 50; i++) await from.call(mirror);
  assert.ok(echoed > 0);
});

test("no call fails or runs twice while the key is rotated, and the new key is proved again", async () => {
  for (const isListenerFirst of [true, false]) {
    const from = caller();
    const to = await listener();
    await untilProven(from, to);
    for (const keys of [[KEY, OTHER_KEY], [OTHER_KEY, KEY], [OTHER_KEY]])
      for (const { seal } of isListenerFirst ? [to, from] : [from, to]) {
        seal.setKeys(keys);
        const { ran } = to.seen;
        await from.call(to.address);
        assert.equal(to.seen.ran, ran + 1);
        await untilProven(from, to);
      }
  }
});

test("a proven connection is refused from the moment at which its key is removed", async () => {
  const from = caller();
  const to = await listener([KEY, OTHER_KEY]);
  await untilProven(from, to);
  const { ran } = to.seen;
  to.seal.setKeys([OTHER_KEY]);
  await assert.rejects(from.call(to.address), { subcode: "gossip-key" });
  assert.equal(to.seen.ran, ran);
});

test("a caller that has removed a key sends nothing readable to a listener that has only that key", async () => {
  const from = caller([KEY, OTHER_KEY]);
  const to = await listener();
  await untilProven(from, to);
  from.seal.setKeys([OTHER_KEY]);
  await assert.rejects(from.call(to.address), { subcode: "gossip-key" });
  assert.ok(to.seen.wasSealed);
});

test("a proven connection is refused from the moment at which its certificate is revoked", async () => {
  const from = caller();
  const to = await listener();
  await untilProven(from, to);
  const { ran } = to.seen;
  to.tls.setTrust({ authorities: [], retired: [readFileSync(server.files.ca_file, "utf8")], generation: 1 });
  await assert.rejects(from.call(to.address), /has been replaced/);
  assert.equal(to.seen.ran, ran);
});

test("only TLS 1.3 has a channel binding", async (t) => {
  const pair = { cert: readFileSync(server.files.cert_file), key: readFileSync(server.files.key_file) };
  const plainServer = createServer(pair, (socket) => socket.on("error", () => {})).listen(0, "127.0.0.1");
  t.after(() => plainServer.close());
  await once(plainServer, "listening");
  const { port } = plainServer.address() as AddressInfo;
  for (const [maxVersion, bytes] of [
    ["TLSv1.2", undefined],
    ["TLSv1.3", 32],
  ] as const) {
    const socket = connect({ host: "127.0.0.1", port, maxVersion, rejectUnauthorized: false });
    await once(socket, "secureConnect");
    assert.equal(channelBinding(socket, "caller", "")?.length, bytes);
    socket.destroy();
  }
});

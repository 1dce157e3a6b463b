import assert from "node:assert/strict";
import { test } from "node:test";
import { decodeReply } from "../../../src/rpc/wire/envelope.ts";
import { NOBODY } from "../../../src/rpc/seal/seal.ts";
import { encodeHead, BOOT_ID_BYTES, REQUEST } from "../../../src/rpc/seal/sealed-form.ts";
import { noKeyHere } from "../../../src/rpc/seal/sealed-peers.ts";
import { OperationalError } from "../../../src/types/error.ts";
import { concat, equal } from "../../../src/util/bytes.ts";
import { Random } from "../../../src/util/random.ts";
import { clock, KEY, Network, NO_CIPHER, OTHER_KEY, SealedAgent, START_MS } from "./seal-fixture.ts";

const PATH = "/rpc/1/call";
const TIMEOUT_MS = 5000;
const BODY = Uint8Array.of(1, 2, 3, 4, 5);

const refusedWith =
  (code: string, says: RegExp) =>
  (error: unknown): boolean => {
    assert.ok(error instanceof OperationalError, String(error));
    assert.equal(error.code, code, error.message);
    assert.match(error.message, says);
    return true;
  };

function pair(bootsMax?: number): { network: Network; a: SealedAgent; b: SealedAgent } {
  clock.nowMs = 0;
  const network = new Network();
  return { network, a: new SealedAgent(network, "a"), b: new SealedAgent(network, "b", { bootsMax }) };
}

/** Makes one successful call, and returns its bytes from the wire. */
async function acquainted(
  bootsMax?: number,
): Promise<{ network: Network; a: SealedAgent; b: SealedAgent; sent: Uint8Array }> {
  const { network, a, b } = pair(bootsMax);
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  b.handled.length = 0;
  return { network, a, b, sent: network.requests.at(-1) as Uint8Array };
}

test("encrypted RPC: a call and its reply arrive unchanged", async () => {
  const { network, a, b } = pair();
  const answer = await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  assert.deepEqual([...answer], [5, 1, 2, 3, 4, 9]);
  const handled = b.handled.map(({ path, body, from }) => [path, [...body], from]);
  assert.deepEqual(handled, [[PATH, [...BODY], "192.0.2.1"]]);
  assert.equal(network.requests.length, 2, "one to learn who is there, one for the call");
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  assert.equal(network.requests.length, 3, "then one each");
  assert.deepEqual([a.refusals.count, b.refusals.count], [0, 0]);
});

test("encrypted RPC: bodies are encrypted, and equal bodies have different ciphertexts", async () => {
  const { network, a } = pair();
  const secret = new TextEncoder().encode("a secret of sixteen or more bytes");
  for (let i = 0; i < 2; i += 1) await a.peers.call("b", PATH, secret, TIMEOUT_MS);
  const wire = network.requests.map((bytes) => new TextDecoder("latin1").decode(bytes));
  for (const bytes of wire) assert.ok(!bytes.includes("secret"));
  assert.notEqual(wire[1]?.slice(-40), wire[2]?.slice(-40));
});

for (const bytes of [0, 1, 2048, 2049, 65_536, 65_537, 3_000_000])
  test(`encrypted RPC: a body of ${bytes} bytes arrives intact`, async () => {
    const { a, b } = pair();
    const random = new Random(bytes);
    const body = Uint8Array.from({ length: bytes }, () => random.next());
    await a.peers.call("b", PATH, body, TIMEOUT_MS);
    assert.ok(equal(body, b.handled[0]?.body as Uint8Array));
  });

test("encrypted RPC: a call with any modified byte is refused", async () => {
  const { b, sent } = await acquainted();
  for (let at = 0; at < sent.length; at += 1) {
    const changed = sent.slice();
    changed[at] = (changed[at] as number) ^ (1 << (at % 8));
    await b.dispatcher(PATH, changed, "192.0.2.1");
  }
  for (let length = 0; length < sent.length; length += 1)
    await b.dispatcher(PATH, sent.subarray(0, length), "192.0.2.1");
  await b.dispatcher(PATH, Uint8Array.of(...sent, 0), "192.0.2.1");
  assert.equal(b.handled.length, 0);
  assert.equal(b.refusals.count, sent.length * 2 + 1);
});

test("encrypted RPC: a reply with any modified byte is rejected", async () => {
  const { network, a } = await acquainted();
  const length = (network.replies.at(-1) as Uint8Array).length;
  for (let at = 0; at < length; at += 1) {
    network.onReply = (bytes) => {
      bytes[at] = (bytes[at] as number) ^ (1 << (at % 8));
      return bytes;
    };
    await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("refused", /./), `byte ${at}`);
  }
  network.onReply = (bytes) => bytes;
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
});

test("encrypted RPC: the reply to a different call is rejected", async () => {
  const { network, a } = await acquainted();
  const older = network.replies.at(-1) as Uint8Array;
  network.onReply = () => older;
  await assert.rejects(
    a.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("refused", /reply does not match the call/),
  );
  network.onReply = () => network.requests.at(-1) as Uint8Array;
  await assert.rejects(
    a.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("refused", /reply does not match the call/),
  );
});

test("encrypted RPC: a replayed call is refused and not run twice", async () => {
  const { b, sent } = await acquainted();
  for (let i = 0; i < 3; i += 1) await b.dispatcher(PATH, sent, "203.0.113.9");
  assert.equal(b.handled.length, 0);
  assert.equal(b.refusals.count, 3);
  assert.match(String(b.logs[0]?.fields.reason), /^from a: .*a replay/);
  assert.equal(b.logs[0]?.fields.address, "203.0.113.9");
});

test("encrypted RPC: a flood of old calls from other agents does not disable replay protection", async () => {
  const { network, b, sent } = await acquainted(64);
  clock.nowMs = -3_600_000;
  const recorded: Uint8Array[] = [];
  for (let seed = 0; seed < 200; seed += 1) {
    const { seal } = new SealedAgent(network, "z", { seed });
    recorded.push((await seal.request(PATH, seed % 2 === 0 ? b.seal.bootId : NOBODY, BODY)).bytes);
  }
  clock.nowMs = 0;
  for (const bytes of [...recorded, sent]) await b.dispatcher(PATH, bytes, "203.0.113.9");
  assert.equal(b.handled.length, 0);
});

test("encrypted RPC: a call that was on its way for too long blames the link, and not the clocks", async () => {
  const { network, a, b } = await acquainted();
  network.onRequest = (bytes) => ((clock.nowMs += 70_000), bytes);
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("refused", /after 70 s .*the link/));
  assert.equal(b.handled.length, 0);
});

test("encrypted RPC: a call overtaken by its replay runs once, and the sender gets an unknown outcome", async () => {
  const { network, a, b } = await acquainted();
  network.onRequest = (bytes) => {
    void b.dispatcher(PATH, bytes, "203.0.113.9");
    return bytes;
  };
  await assert.rejects(
    a.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("outcome-unknown", /^b \(b\): .*a replay/),
  );
  assert.equal(b.handled.length, 1);
});

test("encrypted RPC: a call is valid only for its target agent, and only until that agent restarts", async () => {
  const { network, b, sent } = await acquainted();
  const c = new SealedAgent(network, "c");
  const again = new SealedAgent(network, "b", { seed: 2 });
  for (const other of [c, again]) {
    await other.dispatcher(PATH, sent, "203.0.113.9");
    assert.equal(other.handled.length, 0);
    assert.equal(other.refusals.count, 1);
  }
  assert.equal(b.handled.length, 0);
});

test("encrypted RPC: calls continue after the other agent restarts", async () => {
  const { network, a } = await acquainted();
  const again = new SealedAgent(network, "b", { seed: 2 });
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  assert.equal(again.handled.length, 1);
  assert.equal(a.refusals.count, 0);
});

test("encrypted RPC: a call that is reflected back to its sender is refused", async () => {
  const { a, sent } = await acquainted();
  await a.dispatcher(PATH, sent, "203.0.113.9");
  assert.equal(a.handled.length, 0);
});

test("encrypted RPC: a call that is redirected to another path is refused", async () => {
  const { b, sent } = await acquainted();
  const { b: fresh, network, a } = pair();
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  const kept = fresh.handled.length;
  network.dispatchers.set("b", (_path, bytes, from) => fresh.dispatcher("/rpc/1/restore", bytes, from));
  await assert.rejects(
    a.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("refused", /peer has no key that decrypts/),
  );
  assert.equal(fresh.handled.length, kept);
  await b.dispatcher("/rpc/1/restore", sent, "192.0.2.1");
  assert.equal(b.handled.length, 0);
});

for (const [name, offMs, passes] of [
  ["a minute behind", -60_000, true],
  ["a minute ahead", 60_000, true],
  ["more than a minute behind", -61_000, false],
  ["more than a minute ahead", 61_000, false],
] as const)
  test(`an encrypted call from an agent whose clock is ${name} ${passes ? "passes" : "is refused, showing both times"}`, async () => {
    const { a, b } = pair();
    a.offMs = offMs;
    const call = a.peers.call("b", PATH, BODY, TIMEOUT_MS);
    if (passes) await call;
    else {
      const [theirs, ours] = [START_MS + offMs, START_MS].map((ms) => new Date(ms).toISOString());
      await assert.rejects(call, refusedWith("refused", new RegExp(`clocks differ .*${theirs} .*${ours}`)));
      await assert.rejects(call, { subcode: "clock-skew", offsetMs: -offMs });
      assert.equal(b.handled.length, 0);
      assert.match(String(b.logs[0]?.fields.reason), /^from a: the clocks differ/);
    }
  });

test("encrypted RPC: a call delayed in transit is refused, with a longer limit for large calls", async () => {
  for (const [bytes, heldUpMs, passes] of [
    [10, 60_001, false],
    [500_000, 305_000, true],
    [500_000, 315_000, false],
    [20_000_000, 3_655_000, true],
    [20_000_000, 3_665_000, false],
  ] as const) {
    const { network, a, b } = pair();
    await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
    b.handled.length = 0;
    network.onRequest = (message) => {
      clock.nowMs += heldUpMs;
      return message;
    };
    await a.peers.call("b", PATH, new Uint8Array(bytes), 2 * heldUpMs).catch(() => {});
    assert.equal(b.handled.length, passes ? 1 : 0, `${bytes} bytes, ${heldUpMs} ms`);
  }
});

test("encrypted RPC: calls are handled in the order of their arrival, though a large one takes longer to open", async () => {
  const { a, b } = pair();
  const sizes = [500_000, 10, 100_000, 20];
  const calls = [];
  for (const size of sizes)
    calls.push(await a.seal.request(PATH, b.seal.bootId, new Uint8Array(size), a.seal.ring[0]!));
  await Promise.all(calls.map(({ bytes }) => b.dispatcher(PATH, bytes, "192.0.2.1")));
  assert.deepEqual(
    b.handled.map(({ body }) => body.length),
    sizes,
  );
});

test("encrypted RPC: a large call is accepted once, though a busy sender's later calls have long overtaken it", async () => {
  const network = new Network();
  const [a, b] = ["a", "b"].map((name) => new SealedAgent(network, name, { cipher: NO_CIPHER }));
  const seal = (size: number) => a!.seal.request(PATH, b!.seal.bootId, new Uint8Array(size), a!.seal.ring[0]!);
  const early = await seal(100_001);
  const large = await seal(100_000);
  const small = await seal(10);
  await b!.dispatcher(PATH, early.bytes, "192.0.2.1");
  for (let calls = 0; calls < 17_000; calls++) await seal(0);
  for (const { bytes } of [await seal(1), large, small, large, early]) await b!.dispatcher(PATH, bytes, "192.0.2.1");
  assert.deepEqual(
    b!.handled.map(({ body }) => body.length),
    [100_001, 1, 100_000],
  );
});

test("encrypted RPC: agents with different keys refuse each other, and both explain the fix", async () => {
  const { network, b } = pair();
  const stranger = new SealedAgent(network, "x", { keys: [OTHER_KEY] });
  await assert.rejects(
    stranger.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("refused", /^b: the peer has no key that decrypts .* give both agents the same `encrypt` key$/),
  );
  assert.equal(b.handled.length, 0);
  assert.match(String(b.logs[0]?.fields.reason), /No installed keys could decrypt the message/);
  assert.equal(b.logs[0]?.fields.address, "192.0.2.1");
  assert.match(String(stranger.logs[0]?.fields.reason), /peer has no key that decrypts/);
});

test("encrypted RPC: a wrong key and a wrong authentication tag get the same refusal", async () => {
  const { network, b, sent } = await acquainted();
  const wrongTag = sent.slice();
  wrongTag[wrongTag.length - 1] = (wrongTag.at(-1) as number) ^ 1;
  const wrongKey = sent.slice();
  wrongKey[6] = (wrongKey[6] as number) ^ 1;
  const answers = [await b.dispatcher(PATH, wrongTag, "x"), await b.dispatcher(PATH, wrongKey, "x")];
  assert.deepEqual(answers[0], answers[1]);
  assert.equal(answers[0]?.length, 7);
  assert.equal(network.requests.length, 2);
});

test("encrypted RPC: any key in the keyring decrypts, and the first shared key encrypts", async () => {
  clock.nowMs = 0;
  const network = new Network();
  const old = new SealedAgent(network, "old", { keys: [OTHER_KEY] });
  const both = new SealedAgent(network, "both", { keys: [KEY, OTHER_KEY] });
  const fresh = new SealedAgent(network, "fresh", { keys: [KEY] });
  await old.peers.call("both", PATH, BODY, TIMEOUT_MS);
  await both.peers.call("fresh", PATH, BODY, TIMEOUT_MS);
  await both.peers.call("old", PATH, BODY, TIMEOUT_MS);
  assert.deepEqual([both.handled.length, fresh.handled.length, old.handled.length], [1, 1, 1]);
  await assert.rejects(fresh.peers.call("old", PATH, BODY, TIMEOUT_MS), refusedWith("refused", /no key that decrypts/));
});

test("encrypted RPC: no call is lost during a key rotation", async () => {
  clock.nowMs = 0;
  const network = new Network();
  const a = new SealedAgent(network, "a", { keys: [OTHER_KEY] });
  const b = new SealedAgent(network, "b", { keys: [OTHER_KEY] });
  const speak = async (): Promise<void> => {
    await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
    await b.peers.call("a", PATH, BODY, TIMEOUT_MS);
  };
  const steps: [SealedAgent, Uint8Array[]][] = [
    [a, [OTHER_KEY, KEY]],
    // One agent switches to the new key before the other has it, and falls back to the old key for that peer.
    [a, [KEY, OTHER_KEY]],
    [b, [OTHER_KEY, KEY]],
    [b, [KEY, OTHER_KEY]],
    [a, [KEY]],
    [b, [KEY]],
  ];
  await speak();
  for (const [agent, keys] of steps) {
    agent.seal.setKeys(keys);
    await speak();
  }
  assert.equal(a.handled.length, steps.length + 1);
  // A call in flight is still answered if its key is removed. A notice can be forged, so it never causes a retry.
  a.seal.setKeys([KEY, OTHER_KEY]);
  await speak();
  network.onReply = (reply) => (b.seal.setKeys([OTHER_KEY]), reply);
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  network.onReply = (reply) => reply;
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("refused", /no key that decrypts/));
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
});

test("encrypted RPC: an agent with a key refuses a plaintext call with a readable error", async () => {
  const { b } = pair();
  const reply = await b.dispatcher(PATH, Uint8Array.of(0x50, 1, 0), "198.51.100.7");
  assert.throws(
    () => decodeReply(reply),
    refusedWith("refused", /takes encrypted calls only: give .*same `encrypt` key/),
  );
  assert.equal(b.handled.length, 0);
  assert.deepEqual(b.logs[0]?.fields.address, "198.51.100.7");
});

test("encrypted RPC: without incoming verification, a plaintext call gets a plaintext reply", async () => {
  clock.nowMs = 0;
  const network = new Network();
  const lenient = new SealedAgent(network, "b", { takesClear: true });
  assert.deepEqual([...(await lenient.dispatcher(PATH, Uint8Array.of(7), "x"))], [1, 7, 9]);
  const a = new SealedAgent(network, "a");
  assert.deepEqual([...(await a.peers.call("b", PATH, BODY, TIMEOUT_MS))], [5, 1, 2, 3, 4, 9]);
});

test("encrypted RPC: an agent without a key refuses an encrypted call, and reports the missing key", async () => {
  const { network, a } = pair();
  network.dispatchers.set("b", (_path, bytes) => noKeyHere(bytes) ?? Promise.resolve(Uint8Array.of(1)));
  await assert.rejects(
    a.peers.call("b", PATH, BODY, TIMEOUT_MS),
    refusedWith("refused", /has no `encrypt` key, but this/),
  );
  network.dispatchers.set("b", () => Promise.resolve(Uint8Array.of(0x50, 1, 0, 1)));
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("refused", /answered in the clear/));
  assert.equal(noKeyHere(Uint8Array.of(0x50, 1, 0)), null);
});

test("encrypted RPC: a call that fails before sending is reported as not delivered", async () => {
  const { network, a } = pair();
  network.failure = new OperationalError("outcome-unknown", "b: cut");
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("unreachable", /cut/));
  network.failure = null;
  await a.peers.call("b", PATH, BODY, TIMEOUT_MS);
  network.failure = new OperationalError("outcome-unknown", "b: cut");
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("outcome-unknown", /cut/));
});

test("encrypted RPC: a call fails instead of looping when several agents share one address", async () => {
  const { network, a } = pair();
  const dispatchers = [1, 2].map((seed) => new SealedAgent(network, "b", { seed }));
  let turn = 0;
  network.dispatchers.set("b", (path, bytes, from) =>
    (dispatchers[turn++ % 2] as SealedAgent).dispatcher(path, bytes, from),
  );
  await assert.rejects(a.peers.call("b", PATH, BODY, TIMEOUT_MS), refusedWith("unreachable", /kept changing/));
});

test("encrypted RPC: repeated refusals are logged only a few times, with a count", async () => {
  const { b, sent } = await acquainted();
  const wrong = sent.slice();
  wrong[sent.length - 1] = (wrong.at(-1) as number) ^ 1;
  for (let i = 0; i < 1000; i += 1) await b.dispatcher(PATH, wrong, "203.0.113.9");
  assert.equal(b.logs.length, 1);
  for (let i = 0; i < 100; i += 1) await b.dispatcher(PATH, wrong, `203.0.113.${i}`);
  assert.equal(b.logs.length, 4, "of many addresses a few");
  clock.nowMs += 5000;
  await b.dispatcher(PATH, wrong, "203.0.113.9");
  assert.equal(b.logs.length, 5);
  const more = b.logs.reduce((sum, { fields }) => sum + Number(fields.more ?? 0), 0);
  assert.equal(b.logs.length + more, 1101);
  assert.equal(b.refusals.count, 1101);
});

test("encrypted RPC: an agent tracks a limited number of peers, and no callers without a key", async () => {
  const { network, b, sent } = await acquainted(64);
  const before = b.seal.boots;
  for (let i = 0; i < 500; i += 1) {
    const stranger = sent.slice();
    stranger[14] = i & 255;
    stranger[15] = i >> 8;
    await b.dispatcher(PATH, stranger, "x");
  }
  assert.equal(b.seal.boots, before);
  for (let i = 0; i < 200; i += 1) {
    const restarted = new SealedAgent(network, "z", { seed: i });
    await b.dispatcher(PATH, (await restarted.seal.request(PATH, b.seal.bootId, BODY)).bytes, "x");
  }
  assert.ok(b.seal.boots <= 64, String(b.seal.boots));
});

test("encrypted RPC: a replay is refused after calls from 5,000 agents with two keys, and from their next runs", async () => {
  const { seal } = new SealedAgent(new Network(), "b", { cipher: NO_CIPHER });
  const from = new Uint8Array(BOOT_ID_BYTES);
  const head = {
    kind: REQUEST,
    keyId: seal.ring[0]!.id,
    from,
    to: seal.bootId,
    timeMs: START_MS,
    counter: 0,
    name: "z",
  };
  const outcomeOf = async (run: number): Promise<unknown> => {
    new DataView(from.buffer).setUint32(0, run);
    const { aad, headBytes } = encodeHead(head, PATH, null);
    const opened = await seal.openRequest(PATH, concat([aad.subarray(0, headBytes), new Uint8Array(16)]));
    return typeof opened === "string" ? opened : opened.outcome;
  };
  for (let run = 0; run < 15_000; run += 1) assert.equal(await outcomeOf(run), "opened");
  assert.equal(await outcomeOf(0), "replay");
});

test("encrypted RPC: calls to 5,000 members in turn learn each member's run only once", async () => {
  const network = new Network();
  const [a, b] = ["a", "b"].map((name) => new SealedAgent(network, name, { cipher: NO_CIPHER }));
  const addresses = Array.from({ length: 5000 }, (_, at) => `member-${at}`);
  for (const address of addresses) network.dispatchers.set(address, b!.dispatcher);
  for (const address of [...addresses, ...addresses]) await a!.peers.call(address, PATH, BODY, TIMEOUT_MS);
  assert.equal(network.requests.length, 3 * addresses.length);
});

test("encrypted RPC: random bytes after a valid prefix cause no crash", async () => {
  const { b, sent } = await acquainted();
  const random = new Random(11);
  for (let i = 0; i < 5000; i += 1) {
    const length = random.below(200);
    const rubbish = Uint8Array.from({ length }, () => random.next());
    rubbish.set(sent.subarray(0, Math.min(length, random.below(70))));
    await b.dispatcher(PATH, rubbish, "x");
  }
  assert.equal(b.handled.length, 0);
});

// Calls from other agents may contain anything: noise, truncated calls, or valid calls with one corrupt byte or field.
// The agent must reply to each, with an error if necessary, and keep running. It must log no bug, keep its memory
// bounded, and leave prototypes unchanged.
import assert from "node:assert/strict";
import { test } from "node:test";
import { encodeBatch, encodeMessage } from "../../src/codec/raft-message.ts";
import { encode } from "../../src/codec/value.ts";
import { decodeReply, encodeRequestHead } from "../../src/rpc/wire/envelope.ts";
import { CLUSTER_MARK, isRaftPath, NO_LOG } from "../../src/rpc/wire/raft-cluster.ts";
import { OperationalError } from "../../src/types/error.ts";
import { concat } from "../../src/util/bytes.ts";
import { crc32c } from "../../src/util/crc32c.ts";
import { Random } from "../../src/util/random.ts";
import { startTestAgent, type TestAgent } from "../support/agent.ts";

const CALL = "/rpc/1/forward";
const HELLO = "/rpc/1/hello";
const MESSAGE = "/raft/1/message";
const SNAPSHOT = "/raft/1/snapshot";
const PATHS = [CALL, HELLO, MESSAGE, SNAPSHOT, "/", "/rpc/1/nothing"];

// An empty snapshot chunk, whose first frame has yet to arrive.
const data = new Uint8Array(0);
const part = {
  name: "snapshots/0000000000000009-1.snap",
  term: 1,
  offset: 0,
  isLast: false,
  toVoter: false,
  checksum: crc32c(data),
  data,
};
const member = {
  name: "x",
  id: "22222222-2222-2222-2222-222222222222",
  address: "10.0.0.2",
  datacenter: "dc1",
  status: "alive",
  server: { port: 8300, meta: {} },
};
const hello = {
  member,
  address: "10.0.0.2:8300",
  expect: 1,
  ownExpect: 1,
  first: null,
  proposal: "",
  levels: { min: 1, max: 6, life: "x", group: 1 },
  state: "empty",
  configuration: { servers: [] },
  knows: [],
  cluster: "",
};
const query = { name: "kv.get", args: "a", options: { consistency: "default", index: 0, waitMs: 0 } };
const vote = { type: "request-vote", term: 1, preVote: true, transfer: false, lastIndex: 1, lastTerm: 1 } as const;

const RIGHT: readonly [string, Uint8Array][] = [
  [CALL, encode(query)],
  [HELLO, encode(hello)],
  [MESSAGE, encodeBatch([encodeMessage(vote)])],
  [SNAPSHOT, encode(part)],
];

/** By default, a call of Raft gets past the comparison of clusters. */
function call(to: string, body: Uint8Array, from = "22222222-2222-2222-2222-222222222222", cluster = NO_LOG) {
  const path = isRaftPath(to) ? to + CLUSTER_MARK + cluster : to;
  return concat([encodeRequestHead({ datacenter: "dc1", from, address: "10.0.0.2:8300", to: "", path }), body]);
}

/** Invalid values, which are tried in one field at a time. */
const WRONG: readonly unknown[] = [null, true, -1, 1.5, 2 ** 60, "", "x", [], [null], {}, new Uint8Array(3)];
function variants(right: Record<string, unknown>): Record<string, unknown>[] {
  return Object.keys(right).flatMap((key) => [
    ...WRONG.map((value) => ({ ...right, [key]: value })),
    Object.fromEntries(Object.entries(right).filter(([name]) => name !== key)),
  ]);
}

/** @param argumentsToo allows logged bugs, for tests that also corrupt an endpoint's arguments. */
async function withAgent(body: (agent: TestAgent) => Promise<void>, argumentsToo = false): Promise<void> {
  const agent = await startTestAgent();
  try {
    await body(agent);
    await agent.settle();
    const bugs = agent.platform.logs.filter(({ message }) => message.includes("bug"));
    if (!argumentsToo)
      assert.deepEqual(
        bugs.map(({ fields }) => (fields?.error as Error | undefined)?.stack),
        [],
      );
    // No call may stop the agent.
    assert.equal(agent.stopped, null);
    assert.equal(({} as Record<string, unknown>).polluted, undefined);
    // It still does its work.
    assert.equal((await agent.fetch("PUT", "/v1/kv/after", "x")).text, "true");
  } finally {
    await agent.stop();
  }
}

/** Returns the error code of the agent's reply, or null on success. */
async function answer(agent: TestAgent, path: string, bytes: Uint8Array): Promise<string | null> {
  const reply = agent.running.peer(path, bytes, "203.0.113.9");
  await agent.settle();
  try {
    decodeReply(await reply);
    return null;
  } catch (error) {
    assert.ok(error instanceof OperationalError, String(error));
    return error.code;
  }
}

test("malformed RPC: a server replies to random bytes of any length", async () => {
  await withAgent(async (agent) => {
    const random = new Random(3);
    for (let i = 0; i < 700; i += 1) {
      const noise = Uint8Array.from({ length: random.below(300) }, () => random.next());
      if (i % 2 === 0) noise.set([0x50, 1].slice(0, noise.length));
      assert.notEqual(await answer(agent, PATHS[i % PATHS.length] as string, noise), null);
    }
  });
});

for (const [path, right] of RIGHT)
  test(`malformed RPC: a truncated or corrupted call to ${path} gets a reply`, async () => {
    await withAgent(async (agent) => {
      const random = new Random(5);
      const whole = call(path, right);
      for (let length = 0; length < whole.length; length += 1) await answer(agent, path, whole.subarray(0, length));
      for (let i = 0; i < 300; i += 1) {
        const changed = whole.slice();
        for (let flips = 1 + random.below(3); flips > 0; flips -= 1)
          changed[random.below(changed.length)] = random.next();
        await answer(agent, path, changed);
      }
    }, path === CALL);
  });

for (const [path, right] of [
  [CALL, query],
  [HELLO, hello],
  [SNAPSHOT, part],
] as const)
  test(`malformed RPC: a call to ${path} with a field of the wrong type is refused or answered`, async () => {
    await withAgent(async (agent) => {
      for (const value of [...WRONG, ...variants(right)])
        // Skip invalid arguments, which each endpoint handles itself.
        if (path !== CALL || (value as typeof query | null)?.args === query.args || typeof value !== "object")
          await answer(agent, path, call(path, encode(value)));
      if (path === CALL)
        for (const options of variants(query.options))
          await answer(agent, path, call(path, encode({ ...query, options })));
      if (path === HELLO)
        for (const wrong of variants(member))
          await answer(agent, path, call(path, encode({ ...hello, member: wrong })));
    });
  });

test("malformed RPC: arguments of the wrong type are refused or answered", async () => {
  await withAgent(async (agent) => {
    for (const args of WRONG) await answer(agent, CALL, call(CALL, encode({ ...query, args })));
  }, true);
});

test("malformed RPC: keys such as __proto__ do not pollute prototypes", async () => {
  await withAgent(async (agent) => {
    // A map of one pair: __proto__ → { polluted: true }.
    const pair = concat([Uint8Array.of(0x81, 0xa9), new TextEncoder().encode("__proto__"), encode({ polluted: true })]);
    for (const path of PATHS) await answer(agent, path, call(path, pair));
  });
});

test("malformed RPC: a server keeps a limited number of partial snapshots from unknown senders", async () => {
  let open = 0;
  let most = 0;
  const agent = await startTestAgent();
  const { blobs } = agent.platform;
  const create = blobs.create.bind(blobs);
  blobs.create = async (name) => {
    const writer = await create(name);
    most = Math.max(most, (open += 1));
    const end = (then: () => Promise<void>): Promise<void> => {
      open -= 1;
      return then();
    };
    return {
      write: (chunk) => writer.write(chunk),
      commit: () => end(() => writer.commit()),
      abort: () => end(() => writer.abort()),
    };
  };
  const send = async (cluster: string): Promise<void> => {
    for (let i = 0; i < 200; i += 1)
      await agent.running.peer(SNAPSHOT, call(SNAPSHOT, encode(part), `sender-${i}`, cluster), "203.0.113.9");
  };
  await send("another");
  assert.equal(most, 0, "a server takes none from another cluster");
  await send(agent.running.agent.serverRole.forming.cluster.value);
  assert.ok(most > 0 && most <= 16, `${most} at a time`);
  await agent.stop();
});

test("malformed RPC: a server accepts hello calls from at most 256 new names", async () => {
  await withAgent(async (agent) => {
    const codes = new Map<string | null, number>();
    for (let i = 0; i < 400; i += 1) {
      const id = `${String(i).padStart(8, "0")}-3333-3333-3333-333333333333`;
      const wrong = { ...hello, state: "working", member: { ...member, id, name: `x${i}`, server: null } };
      const code = await answer(agent, HELLO, call(HELLO, encode(wrong)));
      codes.set(code, (codes.get(code) ?? 0) + 1);
    }
    assert.deepEqual(
      [...codes],
      [
        [null, 256],
        ["refused", 144],
      ],
    );
  });
});

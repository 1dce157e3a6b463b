// The gossip keys of all datacenters, listed and changed at any agent, on virtual time.
import assert from "node:assert/strict";
import { test } from "node:test";
import { cipher } from "../../../runtimes/node/cipher.ts";
import { KEYRING_EVENT } from "../../../src/agent/keys/keyring-pool.ts";
import { encode } from "../../../src/codec/value.ts";
import type { AgentConfig } from "../../../src/config/config-types.ts";
import { text } from "../../../src/util/bytes.ts";
import { Cluster, type ClusterOptions, type Node } from "../../server/cluster.ts";
import type { TestReply } from "../../support/agent.ts";

const OLD = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const NEW = "ICEiIyQlJicoKSorLC0uLw==";
const FILE = "serf/local.keyring";
const PATH = "/v1/operator/keyring";
/** Frequent enough for several writes in each step of a rotation. */
const WRITE_EVERY_MS = 50;

interface Row {
  WAN: boolean;
  Datacenter: string;
  Keys: Record<string, number>;
  PrimaryKeys: Record<string, number>;
  NumNodes: number;
  Messages?: Record<string, string>;
  Error?: string;
}

const ask = (cluster: Cluster, node: Node, method: string, path: string, body?: object): Promise<TestReply> =>
  cluster.run(node.fetch(method, path, body === undefined ? undefined : JSON.stringify(body)));

const done = async (cluster: Cluster, node: Node, method: string, Key: string): Promise<void> => {
  const reply = await ask(cluster, node, method, PATH, { Key });
  assert.equal(reply.status, 200, reply.text);
  assert.equal(reply.text, "");
};

async function list(cluster: Cluster, node: Node, query = ""): Promise<Row[]> {
  const reply = await ask(cluster, node, "GET", `${PATH}${query}`);
  assert.equal(reply.status, 200, reply.text);
  return structuredClone(reply.json()) as Row[];
}

/** Summarises each pool, sorted by name: its keys with their counts, and its primary keys. */
const short = (rows: readonly Row[]): string[] =>
  rows
    .map(({ WAN, Datacenter, Keys, PrimaryKeys, NumNodes, Error }) => {
      const name = (key: string): string => (key === OLD ? "old" : key === NEW ? "new" : key);
      const count = (keys: Record<string, number>): string =>
        Object.entries(keys)
          .map(([key, times]) => `${name(key)} ${times}`)
          .sort()
          .join(", ");
      return `${WAN ? "WAN" : Datacenter}: ${count(Keys)}; ${count(PrimaryKeys)} of ${NumNodes}${Error === undefined ? "" : ` ${Error}`}`;
    })
    .sort();

const ENCRYPTED: Partial<AgentConfig> = { encrypt: OLD, disableKeyringFile: false };

async function withEncrypted(
  datacenters: readonly string[],
  options: ClusterOptions,
  body: (cluster: Cluster, first: Node) => Promise<void>,
): Promise<void> {
  const cluster = await Cluster.federate(datacenters, 2, { config: ENCRYPTED, cipherOf: () => cipher, ...options });
  try {
    await body(cluster, cluster.servers[0] as Node);
  } finally {
    await cluster.stop();
  }
}

const stored = async (node: Node): Promise<unknown> => JSON.parse(text((await node.blobs.read(FILE)) as Uint8Array));

test("a gossip key is rotated in three datacenters while requests continue", async () => {
  await withEncrypted(["dc1", "dc2", "dc3"], { seed: 71 }, async (cluster, first) => {
    const client = await cluster.join("client", "dc2");
    await cluster.until(() => client.running?.agent.members(false).length === 3, "the client is there");
    const all = (two: string, three: string, six: string): string[] => [
      `WAN: ${six}`,
      `dc1: ${two}`,
      `dc2: ${three}`,
      `dc3: ${two}`,
    ];
    assert.deepEqual(
      short(await list(cluster, client)),
      all("old 2; old 2 of 2", "old 3; old 3 of 3", "old 6; old 6 of 6"),
    );
    const state = { isOver: false };
    const failed: string[] = [];
    const write = async (from: Node, to: string): Promise<void> => {
      for (let at = 0; !state.isOver; at += 1) {
        const reply = await from.fetch("PUT", `/v1/kv/${from.name}?dc=${to}`, String(at));
        if (reply.text !== "true") failed.push(`${from.name} to ${to}: ${reply.text}`);
        await new Promise<void>((resolve) => cluster.at(cluster.nowMs + WRITE_EVERY_MS, resolve));
      }
    };
    const writers = [write(first, "dc1"), write(first, "dc3"), write(client, "dc1"), write(client, "dc2")];

    await done(cluster, client, "POST", NEW);
    assert.deepEqual(
      short(await list(cluster, first)),
      all("new 2, old 2; old 2 of 2", "new 3, old 3; old 3 of 3", "new 6, old 6; old 6 of 6"),
    );
    await done(cluster, first, "PUT", NEW);
    await cluster.advance(3000);
    assert.deepEqual(await stored(client), [NEW, OLD]);
    await done(cluster, first, "DELETE", OLD);
    assert.deepEqual(
      short(await list(cluster, client)),
      all("new 2; new 2 of 2", "new 3; new 3 of 3", "new 6; new 6 of 6"),
    );
    assert.deepEqual(short(await list(cluster, client, "?local-only=true")), ["dc2: new 3; new 3 of 3"]);
    await cluster.advance(5000);
    state.isOver = true;
    await cluster.run(Promise.all(writers));
    assert.deepEqual(failed, []);
    for (const node of [...cluster.servers, client]) assert.deepEqual(await stored(node), [NEW]);

    // A restarted agent uses the new key, although its configuration names the old one.
    const third = cluster.serversOf("dc3")[0] as Node;
    await third.crash();
    await third.restart();
    await cluster.untilFederated();
    await cluster.untilLeaders();
    assert.equal((await ask(cluster, third, "PUT", "/v1/kv/b?dc=dc1", {})).text, "true");
  });
});

test("the keyring refuses to use an unknown key, remove the primary key or install an invalid key", async () => {
  await withEncrypted(["dc1", "dc2"], { seed: 72 }, async (cluster, first) => {
    const use = await ask(cluster, first, "PUT", PATH, { Key: NEW });
    assert.equal(use.status, 500);
    assert.match(use.text, /WAN error: 4\/4 nodes reported failure/);
    assert.match(use.text, /dc2 \(LAN\) s3: the key is not in the keyring: install it first/);
    const remove = await ask(cluster, first, "DELETE", PATH, { Key: OLD });
    assert.equal(remove.status, 500);
    assert.match(remove.text, /dc2 \(LAN\): 2\/2 nodes encrypt with this key: use another one first/);
    assert.match(remove.text, /Nothing was removed anywhere/);
    for (const Key of ["", "x", "AAAA"]) {
      const reply = await ask(cluster, first, "POST", PATH, { Key });
      assert.deepEqual([reply.status, reply.text.split(":")[0]], [400, "Invalid key"]);
    }
    // Removing a key that no agent has succeeds.
    await done(cluster, first, "DELETE", NEW);
    // One datacenter still uses the old key. Removing that key must not lock it out.
    await done(cluster, first, "POST", NEW);
    await done(cluster, first, "PUT", NEW);
    const one = cluster.serversOf("dc2")[1] as Node;
    await one.running?.agent.encryption.use(OLD);
    const again = await ask(cluster, first, "DELETE", PATH, { Key: OLD });
    assert.match(again.text, /WAN: 1\/4 nodes encrypt.*\n.*dc2 \(LAN\): 1\/2 nodes encrypt/);
    assert.deepEqual(short(await list(cluster, first, "?local-only=true")), ["dc1: new 2, old 2; new 2 of 2"]);
  });
});

test("a keyring change updates reachable datacenters and reports the unreachable datacenter", async () => {
  await withEncrypted(["dc1", "dc2", "dc3"], { seed: 73 }, async (cluster, first) => {
    cluster.cutLink("dc1", "dc2");
    cluster.cutLink("dc3", "dc2");
    const second = cluster.serversOf("dc2");
    const isLost = (): boolean =>
      first.running?.agent.members(true).filter(({ Status }) => Status === 4).length === second.length;
    await cluster.until(isLost, "dc2 is given up", 120_000);
    const install = await ask(cluster, first, "POST", PATH, { Key: NEW });
    assert.equal(install.status, 500);
    assert.match(
      install.text,
      /1 error occurred:\n\t\* dc2 \(LAN\) error: Remote DC has no server currently reachable/,
    );
    assert.match(install.text, /Done in WAN, dc1 \(LAN\), dc3 \(LAN\)\. It can be repeated/);
    assert.match((await ask(cluster, first, "PUT", PATH, { Key: NEW })).text, /dc2 \(LAN\) error: /);
    const rows = await list(cluster, first);
    assert.deepEqual(short(rows).slice(0, 2), ["WAN: new 4, old 4; new 4 of 4", "dc1: new 2, old 2; new 2 of 2"]);
    const row = rows.find(({ Datacenter }) => Datacenter === "dc2");
    assert.deepEqual([row?.NumNodes, row?.Keys], [0, {}]);
    assert.match(row?.Error ?? "", /^Remote DC has no server currently reachable: datacenter 'dc2'/);

    // It has only the old key, but can still be reached, queried and updated.
    cluster.heal();
    await cluster.untilFederated();
    assert.equal((await ask(cluster, first, "PUT", "/v1/kv/a?dc=dc2", {})).text, "true");
    assert.equal((await ask(cluster, second[1] as Node, "PUT", "/v1/kv/a?dc=dc1", {})).text, "true");
    assert.match((await ask(cluster, first, "DELETE", PATH, { Key: OLD })).text, /dc2 \(LAN\): 2\/2 nodes encrypt/);
    await done(cluster, first, "POST", NEW);
    await done(cluster, second[0] as Node, "PUT", NEW);
    await done(cluster, second[0] as Node, "DELETE", OLD);
    assert.deepEqual(short(await list(cluster, first)), [
      "WAN: new 6; new 6 of 6",
      ...["dc1", "dc2", "dc3"].map((name) => `${name}: new 2; new 2 of 2`),
    ]);
    await cluster.advance(10_000);
    assert.equal((await ask(cluster, first, "PUT", "/v1/kv/a?dc=dc2", {})).text, "true");
  });
});

test("a keyring operation reports an unreachable member unless relay-factor provides another path", async () => {
  const cluster = await Cluster.start(4, { seed: 74, config: ENCRYPTED, cipherOf: () => cipher });
  try {
    await cluster.untilLeader();
    await cluster.until(() => cluster.servers.every((node) => node.running?.agent.members(false).length === 4), "all");
    const [first, , , last] = cluster.servers as [Node, Node, Node, Node];
    cluster.cutPair(first, last);
    const rows = await list(cluster, first, "?local-only=true");
    assert.deepEqual(short(rows), ["dc1: old 3; old 3 of 4 1/4 nodes reported failure"]);
    assert.match(rows[0]?.Messages?.["s4"] ?? "", /no answer in time/);
    assert.deepEqual(short(await list(cluster, first, "?local-only=true&relay-factor=2")), ["dc1: old 4; old 4 of 4"]);
  } finally {
    await cluster.stop();
  }
});

test("keyring listings and key rotations include spoke agents", async () => {
  const cluster = await Cluster.start(2, { seed: 75, config: ENCRYPTED, cipherOf: () => cipher });
  try {
    const first = await cluster.untilLeader();
    const spoke = await cluster.join("spoke");
    await cluster.until(
      () =>
        first.running?.agent.members(false).some(({ Name, Status }) => Name === spoke.name && Status === 1) === true,
      "the spoke is there",
    );
    await cluster.advance(2000);
    const local = async (): Promise<string[]> => short(await list(cluster, first, "?local-only=true"));
    assert.deepEqual(await local(), ["dc1: old 3; old 3 of 3"]);
    for (const [method, key] of [
      ["POST", NEW],
      ["PUT", NEW],
      ["DELETE", OLD],
    ] as const)
      await done(cluster, first, method, key);
    assert.deepEqual(await local(), ["dc1: new 3; new 3 of 3"]);
    assert.deepEqual(await stored(spoke), [NEW]);
    await cluster.advance(20_000);
    assert.equal((await ask(cluster, spoke, "PUT", "/v1/kv/a", {})).text, "true");
  } finally {
    await cluster.stop();
  }
});

test("gossip keys are never sent unencrypted", async () => {
  const config = { ...ENCRYPTED, encryptVerifyIncoming: false, encryptVerifyOutgoing: false };
  await withEncrypted(["dc1", "dc2"], { seed: 76, config }, async (cluster, first) => {
    const seen: string[] = [];
    const [, second] = cluster.servers as [Node, Node];
    const running = second.running as NonNullable<Node["running"]>;
    const peer = running.peer.bind(running);
    running.peer = (path, bytes, from) => {
      seen.push(text(bytes));
      return peer(path, bytes, from);
    };
    assert.deepEqual(short(await list(cluster, first, "?local-only=true")), ["dc1: old 2; old 2 of 2"]);
    assert.ok(seen.length > 0 && !seen.some((bytes) => bytes.includes(OLD) || bytes.includes("operation")));
    for (const [method, body] of [
      ["GET", undefined],
      ["POST", { Key: NEW }],
    ] as const) {
      const reply = await ask(cluster, first, method, PATH, body);
      assert.equal(reply.status, 500);
      assert.match(reply.text, /encrypt_verify_outgoing are on: otherwise they would be sent in the clear/);
    }
  });
});

test("a spoke agent refuses to change gossip keys while unencrypted calls are accepted", async () => {
  const config = { ...ENCRYPTED, encryptVerifyIncoming: false, encryptVerifyOutgoing: false };
  const cluster = await Cluster.start(1, { seed: 77, config, cipherOf: () => cipher });
  try {
    const first = await cluster.untilLeader();
    const spoke = await cluster.join("spoke");
    const knows = ({ Name, Status }: { Name: string; Status: number }): boolean => Name === spoke.name && Status === 1;
    await cluster.until(() => first.running?.agent.members(false).some(knows) === true, "the spoke is there");
    const ask = { type: "ask", operation: "install", key: NEW };
    const forged = { id: "1", ask, replyTo: first.serfAddress, atMs: first.running?.agent.platform.wall() };
    await first.running?.agent.lan.pool.fire(KEYRING_EVENT, encode(forged), false);
    await cluster.advance(5000);
    assert.deepEqual(await stored(spoke), [OLD]);
    assert.deepEqual(short(await list(cluster, first, "?local-only=true")), ["dc1: old 2; old 2 of 2"]);
  } finally {
    await cluster.stop();
  }
});

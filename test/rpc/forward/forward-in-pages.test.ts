// Long lists between agents. With tiny turns, a hundred keys fill many pages.
import assert from "node:assert/strict";
import { after, before, describe, test } from "node:test";
import { decode, encode } from "../../../src/codec/value.ts";
import { kvList } from "../../../src/endpoint/kv.ts";
import { type More, PAGE, PageReader, readPages } from "../../../src/rpc/forward/forward-in-pages.ts";
import { FORWARD_PATH, type WireReply, type WireRequest } from "../../../src/rpc/forward/forward-request.ts";
import { decodeReply, decodeRequest, encodeRequestHead } from "../../../src/rpc/wire/envelope.ts";
import { concat } from "../../../src/util/bytes.ts";
import { Cluster, type Node } from "../../server/cluster.ts";

const KEYS = 100;
const TURN_ROWS = 8;

describe("long lists between agents", () => {
  let cluster: Cluster;
  let server: Node;
  let client: Node;
  let farClient: Node;
  let query: WireRequest;
  /** Sees each forwarded call before it is sent. */
  let onCall: (call: WireRequest) => unknown = () => {};

  const text = async (node: Node, method: string, path: string, body?: string): Promise<string> => {
    const reply = await cluster.run(node.fetch(method, `/v1/${path}`, body), 400_000);
    assert.equal(reply.status, 200, reply.text);
    return `${reply.header("x-consul-index")} ${reply.text}`;
  };
  const call = async (request: object, from = "a"): Promise<WireReply & { value: unknown[] }> => {
    const head = encodeRequestHead({ datacenter: "dc1", from, address: "", to: "", path: FORWARD_PATH });
    const reply = await cluster.run(server!.running!.peer(FORWARD_PATH, concat([head, encode(request)]), "10.0.0.9"));
    return decode(decodeReply(reply)) as WireReply & { value: unknown[] };
  };
  const open = async (): Promise<string> => (await call(query)).more![0];
  const page = (id: string, fields = {}, from?: string) => call({ name: PAGE, args: [id, 8, 10], ...fields }, from);
  /** Holds the first page calls back until `act` is done. */
  const betweenPages = (act: () => Promise<unknown>): void => {
    let acting: Promise<unknown> | undefined;
    onCall = ({ name }) => (name === PAGE ? (acting ??= act()) : undefined);
  };

  before(async () => {
    cluster = await Cluster.federate(["dc1", "dc2"], 1, { platformOf: () => ({ turnRows: TURN_ROWS }) });
    [server, client, farClient] = [cluster.nodes[0], await cluster.join("client"), await cluster.join("client", "dc2")];
    await cluster.advance(2000);
    const sets = Array.from({ length: KEYS }, (_, at) => ({
      KV: { Verb: "set", Key: `k/${at}`, Value: btoa(`${at}`) },
    }));
    await text(server!, "PUT", "txn", JSON.stringify(sets));
    const carry = cluster.carry.bind(cluster);
    cluster.carry = async (sender, address, path, bytes, timeoutMs) => {
      if (path === FORWARD_PATH) await onCall(decode(decodeRequest(bytes).body) as WireRequest);
      return carry(sender, address, path, bytes, timeoutMs);
    };
    onCall = (sent) => (query = sent.name === kvList.name ? { ...sent, pages: true } : query);
    await text(client!, "GET", "kv/k/?recurse");
  });
  after(() => cluster.stop());

  test("client agents and other datacenters get a long answer in pages, even with duplicate calls", async () => {
    cluster.doubling = 0.5;
    for (const path of ["kv/k/?recurse", "kv/k/?keys"])
      for (const node of [client!, farClient!]) {
        const calls: WireRequest[] = [];
        onCall = (sent) => calls.push(sent);
        assert.equal(await text(node, "GET", `${path}&dc=dc1`), await text(server!, "GET", path));
        assert.ok(calls.filter(({ name }) => name === PAGE).length >= KEYS / TURN_ROWS);
        assert.ok(calls.every(({ pages }) => pages !== false));
      }
    cluster.doubling = 0;
  });

  test("paged RPC: a write between two pages is not visible in the answer", async () => {
    const expected = await text(server!, "GET", "kv/k/?recurse");
    betweenPages(() => server!.fetch("PUT", "/v1/kv/k/99", "new"));
    assert.equal(await text(client!, "GET", "kv/k/?recurse"), expected);
    assert.notEqual(await text(server!, "GET", "kv/k/?recurse"), expected);
  });

  test("paged RPC: a caller repeats the query if its pages expire, and gets a complete answer", async () => {
    betweenPages(async () => {
      await server!.fetch("PUT", "/v1/kv/k/0", "new");
      await new Promise<void>((resolve) => cluster.at(cluster.nowMs + 301_000, resolve));
    });
    const tree = JSON.stringify([{ KV: { Verb: "get-tree", Key: "k/" } }]);
    assert.equal(await text(client!, "PUT", "txn", tree), await text(server!, "PUT", "txn", tree));
  });

  test("paged RPC: a key list waits for a slow reader, and fails if its pages are lost", async () => {
    const expected = await text(server!, "GET", "kv/k/?recurse");
    betweenPages(async () => {
      await server!.fetch("PUT", "/v1/kv/k/0", "newer");
      await new Promise<void>((resolve) => cluster.at(cluster.nowMs + 16_000, resolve));
    });
    assert.equal(await text(client!, "GET", "kv/k/?recurse"), expected);
    onCall = ({ name, args }) => {
      const [id, from = 0] = args as [string, number?];
      return name === PAGE && from > KEYS / 2 ? Promise.reject(new Error(`lost a page of ${id}`)) : undefined;
    };
    await assert.rejects(text(client!, "GET", "kv/k/?recurse"));
    onCall = () => {};
  });

  test("paged RPC: a caller on an older version gets the whole list in one reply", async () => {
    const { value, more, index } = await call({ ...query, pages: undefined });
    assert.equal(more, undefined);
    assert.equal(index, (await call(query)).index);
    assert.equal(value.length, KEYS);
    assert.deepEqual(value.slice(8, 10), (await page(await open())).value);
  });

  test("paged RPC: only the original agent and token can read or close a paged answer", async () => {
    const id = await open();
    await assert.rejects(page(id, { token: "other" }), /not open/);
    await assert.rejects(page(id, {}, "b"), /not open/);
    await assert.rejects(page(id, { args: [id], token: "other" }), /not open/);
    for (const args of [null, [id, -1, 3], [id, 3, 3], [id, 0, KEYS + 1], [id, 0.5, 2], [id, "0", 2], [id, 1]])
      await assert.rejects(page(id, { args }), { code: "invalid-request" });
    assert.equal((await page(id)).value.length, 2);
    await page(id, { args: [id] });
    await assert.rejects(page(id), /not open/);
  });

  test("paged RPC: a server holds at most 64 paged answers, and expires unread answers if it needs room", async () => {
    onCall = () => {};
    await cluster.advance(301_000);
    // A caller that has read all pages leaves nothing open.
    await text(client!, "GET", "kv/k/?recurse");
    await cluster.advance(100);
    const ids: string[] = [];
    while (ids.length < 64) ids.push(await open());
    assert.equal((await call(query)).value.length, KEYS);
    await cluster.advance(10_000);
    await page(ids[0]!);
    await cluster.advance(10_000);
    await page(ids[0]!);
    assert.equal((await call(query)).value.length, TURN_ROWS);
    await assert.rejects(page(ids[1]!), /not open/);
    await page(ids[2]!);
    await cluster.advance(301_000);
    await assert.rejects(page(ids[2]!), /not open/);
  });
});

test("paged RPC: an empty, oversized or malformed page fails the query instead of shortening the answer", async () => {
  const more: More = ["id", 5];
  for (const value of [[], [1, 2], null])
    await assert.rejects(
      readPages([0], more, async () => encode({ value })),
      { code: "outcome-unknown" },
    );
});

test("paged RPC: closing an answer gives up the pages that are on their way", () => {
  const signals: (AbortSignal | undefined)[] = [];
  const reader = new PageReader([0], ["id", 100], (_args, signal) => new Promise(() => signals.push(signal)));
  void reader.next();
  reader.close();
  assert.deepEqual(
    signals.map((signal) => signal?.aborted),
    [true, true, true, true, undefined],
  );
});

// What limits the reads of the past: `block_endpoints`, and bounds on the work that one client can cause.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../../src/client/admin.ts";
import { txnRead } from "../../../src/endpoint/txn.ts";
import { journalPage } from "../../../src/features/history/endpoints/journal-stream.ts";
import { pastReadOf } from "../../../src/features/history/endpoints/past-queries.ts";
import { askedBy, newRequest } from "../../../src/rpc/request.ts";
import { as, manage, ROOT, statusOf, withServer } from "../../agent/acl/fixture.ts";
import type { TestAgent } from "../../support/agent.ts";

for (const [blocked, statuses] of [
  ["/v1/history", [403, 403, 403, 403, 403, 403]],
  ["/v1/history/", [403, 403, 403, 403, 403, 403]],
  ["/v1/history/kv/app/db", [403, 403, 403, 403, 200, 200]],
  ["/v1/history/catalog/", [200, 200, 200, 200, 200, 403]],
  ["/v1/history/undo", [200, 200, 200, 200, 200, 200]],
] as const)
  test(`blocking ${blocked} in block_endpoints also blocks other routes to the same history`, () =>
    withServer(
      async (agent) => {
        for (const key of ["app/db", "b"]) await manage(agent, "PUT", `kv/${key}`, "old");
        const at = agent.agent.server.state.lastIndex;
        const txn = await agent.fetch("PUT", `/v1/txn?at=${at}`, [{ KV: { Verb: "get", Key: "app/db" } }], as(ROOT));
        const paths = ["kv/app/db?", "kv/%61pp/db?", "kv/?recurse", "kv/b?", "catalog/nodes?"];
        const reads = await Promise.all(paths.map((path) => statusOf(agent, `${path}&at=${at}`, ROOT)));
        assert.deepEqual([txn.status, ...reads], statuses);
        const { changes } = createClient({
          token: ROOT,
          fetch: (url, init) => agent.running.fetch(new Request(url, init)),
        });
        assert.equal(
          (await changes.recent({})).some(({ Key }) => Key === "app/db"),
          txn.status === 200,
        );
        await manage(agent, "GET", "kv/app/db");
      },
      { settings: { http_config: { block_endpoints: [blocked] } } },
    ));

test("one token cannot fill the whole queue of history searches", () =>
  withServer(async (agent) => {
    const journal = agent.agent.server.store.recorder;
    const prepare = journal.prepare.bind(journal);
    let release = (): void => {};
    const held = new Promise<void>((resolve) => (release = resolve));
    journal.prepare = (after) => held.then(() => prepare(after));
    const get = (token: string) =>
      agent.running.fetch(new Request("http://127.0.0.1/v1/history", { headers: as(token) }));
    const flood = Array.from({ length: 70 }, () => get(""));
    assert.equal((await Promise.race(flood)).status, 429);
    const other = get(ROOT);
    await get("");
    release();
    assert.equal((await other).status, 200);
    await Promise.all(flood);
    assert.equal((await get("")).status, 200);
  }));

/** Holds each read of the past at its start, until the test lets it go. */
function holdReads({ agent }: TestAgent): (() => void)[] {
  const journal = agent.server.store.recorder;
  const prepare = journal.prepare.bind(journal);
  const held: (() => void)[] = [];
  journal.prepare = (after) => new Promise<void>((resolve) => held.push(resolve)).then(() => prepare(after));
  return held;
}

test("history searches are scheduled fairly between callers, and do not delay ?at= reads", () =>
  withServer(async (agent) => {
    const held = holdReads(agent);
    const answered: string[] = [];
    const get = async (name: string, path: string, token: string): Promise<void> => {
      await statusOf(agent, path, token);
      answered.push(name);
    };
    for (let at = 0; at < 16; at++) void get("flood", "history", "");
    await agent.settle();
    const other = get("other", "history", ROOT);
    const past = get("past", "kv/a?at=0s", ROOT);
    await agent.settle();
    held.pop()!();
    await past;
    while (!answered.includes("other")) {
      held.shift()?.();
      await agent.settle();
    }
    await other;
    assert.deepEqual(answered, ["past", "flood", "other"]);
  }));

test("a running or queued history search is cancelled when its client disconnects", () =>
  withServer(async (agent) => {
    await manage(agent, "PUT", "kv/a", "1");
    const held = holdReads(agent);
    const [running, waiting] = [0, 1].map(() => agent.send("GET", "/v1/history", undefined, as(ROOT)));
    await agent.settle();
    running!.gone();
    waiting!.gone();
    assert.equal((await waiting!.reply).text, "The client has gone");
    held.pop()!();
    assert.equal((await running!.reply).text, "The client has gone");
    assert.equal(held.length, 0);
  }));

test("a history search does not decode every row that ACLs hide from its caller", () =>
  withServer(async (agent) => {
    for (let at = 0; at < 10; at++) {
      await manage(agent, "PUT", `kv/${at}`, "1");
      await manage(agent, "PUT", "catalog/register", { Node: `n-${at}`, Address: "10.0.0.1" });
    }
    const journal = agent.agent.server.store.recorder;
    const view = journal.view.bind(journal);
    let decoded = 0;
    journal.view = (after) => {
      const reader = view(after);
      const scan = reader.scan.bind(reader);
      reader.scan = (asked) => scan({ ...asked, take: (...row) => (decoded++, asked.take(...row)) });
      return reader;
    };
    assert.deepEqual((await agent.fetch("GET", "/v1/history")).json().Rows, []);
    assert.equal(decoded, 1);
  }));

test("history streams open the journal's files one at a time", () =>
  withServer(async (agent) => {
    const { server, route } = agent.agent;
    await manage(agent, "PUT", "kv/a", "1");
    await server.store.recorder.flush();
    const { blobs } = agent.platform;
    const read = blobs.read.bind(blobs);
    let open = 0;
    let most = 0;
    blobs.read = (name) => {
      if (!/^journal\/\d/.test(name)) return read(name);
      most = Math.max(most, ++open);
      return read(name).finally(() => open--);
    };
    const request = newRequest(journalPage, { after: 0, until: server.state.lastIndex }, askedBy(""));
    await Promise.all(Array.from({ length: 100 }, async () => route.query(request)));
    assert.equal(most, 1);
  }));

test("a transaction with ?at= merges overlapping key reads, and is refused if it has too many operations", () => {
  const tree = (key: string) => ({ kind: "kv", verb: "get-tree", key });
  const get = (key: string) => ({ kind: "kv", verb: "get", key });
  const { keys, tables } = pastReadOf(txnRead, [
    get("a"),
    tree("a/b"),
    tree("a"),
    tree("a"),
    get("b"),
    get("bc"),
    get("b"),
  ]);
  assert.deepEqual([keys.map(({ key, recurse }) => key + (recurse ? "*" : "")), tables], [["a*", "b", "bc"], false]);
  assert.throws(
    () =>
      pastReadOf(
        txnRead,
        Array.from({ length: 129 }, () => tree("")),
      ),
    /too many operations/,
  );
});

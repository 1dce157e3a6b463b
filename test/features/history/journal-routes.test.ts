// The journal and merged watches on one server, read through the admin client.
import assert from "node:assert/strict";
import { test } from "node:test";
import { type Client, createClient, type JournalRow, type WatchMessage } from "../../../src/client/admin.ts";
import { rowOf } from "../../../src/features/history/endpoints/journal-rows.ts";
import { aclOn, as, manage, newToken, readKeys, ROOT, withServer } from "../../agent/acl/fixture.ts";
import type { TestAgent } from "../../support/agent.ts";

const OPEN = { config: { acl: aclOn({ enabled: false }) } };
const clientOf = ({ running }: TestAgent, token = ROOT): Client["changes"] =>
  createClient({ token, fetch: (url, init) => running.fetch(new Request(url, init)) }).changes;
const put = (agent: TestAgent, key: string, value = "1") => manage(agent, "PUT", `kv/${key}`, value);
const keys = (rows: readonly JournalRow[]): string[] => rows.map(({ Key }) => Key);
const next = async <T>(stream: AsyncGenerator<T, void>): Promise<T> => (await stream.next()).value as T;
const shown = ({ Event, Changes = [] }: WatchMessage): string =>
  [Event, ...Changes.map(({ Value }) => (Value as JournalRow).Key)].join(" ");
const register = (agent: TestAgent, Service: string, check: object = {}) =>
  manage(agent, "PUT", "catalog/register", {
    Node: "m",
    Address: "127.0.0.1",
    Service: { ID: "i", Service },
    Check: { CheckID: "c", Name: "c", ServiceID: "i", Status: "critical", ...check },
  });

test("the journal streams changes with old and new values, and the stream can be resumed", () =>
  withServer(async (agent) => {
    const backup = await manage(agent, "GET", "snapshot");
    for (const value of ["1", "2"]) await put(agent, "a", value);
    const follow = (since = "") => clientOf(agent).follow({ kinds: ["kv"], limit: 1, since });
    const stream = follow();
    const state = await next(stream);
    const { Before, After, Time, By } = state.Changes![0]!.Value!;
    assert.deepEqual(
      [Before?.Value, After?.Value, Time, By?.Agent],
      ["MQ==", "Mg==", "2030-01-01T00:00:00.000Z", "n1"],
    );
    assert.equal(state.Begins?.Index, Before?.ModifyIndex);
    const waiting = next(stream);
    await agent.settle();
    await put(agent, "b");
    assert.equal(shown(await waiting), "change b");
    await manage(agent, "DELETE", "kv/a");
    assert.equal(shown(await next(follow(state.ID))), "change b a");
    await manage(agent, "PUT", "snapshot", backup.bytes);
    assert.deepEqual([shown(await next(stream)), shown(await next(stream))], ["compacted", "state"]);
  }, OPEN));

test("the journal evicts old rows at its size limit, but keeps each check's last change time", () =>
  withServer(async (agent) => {
    const changes = clientOf(agent);
    await register(agent, "web");
    await agent.advance(1000);
    await register(agent, "web", { Output: "other" });
    assert.deepEqual(keys(await changes.recent({ kinds: ["check"], prefix: "m/" })), ["m/c"]);
    const slow = changes.follow();
    await next(slow);
    const fill = async (count: number, Value: string): Promise<string[]> => {
      const names = Array.from({ length: count }, (_, at) => `k/${at}`);
      for (let at = 0; at < count; at += 64)
        await manage(
          agent,
          "PUT",
          "txn",
          names.slice(at, at + 64).map((Key) => ({ KV: { Verb: "set", Key, Value } })),
        );
      return names;
    };
    const names = await fill(175 * 64, "MQ==");
    assert.deepEqual(keys(await changes.recent({ limit: 10_000 })), names.slice(-10_000));
    assert.equal((await next(slow)).Event, "compacted");
    assert.deepEqual(
      (await changes.failing()).map(({ Since }) => Since),
      ["2030-01-01T00:00:00.000Z"],
    );
    await manage(agent, "DELETE", "kv/k/?recurse");
    assert.equal((await changes.recent({ limit: 1100 })).filter((row) => row.Incomplete).length, 1000);
  }, OPEN));

test("journal rows omit private keys", () => {
  const entry = { Kind: "inline-certificate", Name: "a" };
  const change = { table: "config", key: "a", before: null, after: { ...entry, PrivateKey: "x" } };
  assert.deepEqual(rowOf({ index: 2, atMs: 0, by: undefined, ...change }, 0)?.After, entry);
});

test("the journal stores no token secrets, and filters rows by the token's current permissions", () =>
  withServer(async (agent) => {
    const token = await newToken(agent, readKeys("a"));
    await put(agent, "a/db-Password", "hunter2");
    await put(agent, "b", "hunter2".repeat(1000));
    await register(agent, "old", { Definition: { Header: { Authorization: ["hunter2"] } } });
    await register(agent, "new");
    await manage(agent, "POST", "query", { Name: "q", Token: token.secret, Service: { Service: "new" } });
    await manage(agent, "PUT", "session/create", {});
    await manage(agent, "PUT", "config", { Kind: "service-defaults", Name: "old" });
    await manage(agent, "PUT", "acl/role", { Name: "r" });
    await agent.agent.server.store.recorder.flush();
    const { blobs } = agent.platform;
    const held = Buffer.from((await blobs.read((await blobs.list("journal/"))[0]!))!);
    assert.deepEqual(
      [ROOT, token.secret, token.accessor].filter((part) => held.includes(part)),
      [token.accessor],
    );
    const all = await clientOf(agent).recent();
    assert.doesNotMatch(JSON.stringify(all), /hunter2|aHVudGVy/);
    assert.equal(new Set(all.map(({ Kind }) => Kind)).size, 9);
    const { AccessorID: Accessor, Description: Name } = (await manage(agent, "GET", "acl/token/self")).json();
    assert.deepEqual(all.at(-1)?.By, { Accessor, Name, Address: "127.0.0.1", Agent: "n1" });
    assert.deepEqual([await clientOf(agent, "").recent(), await clientOf(agent, "").failing()], [[], []]);
    const stream = clientOf(agent, token.secret).follow();
    const state = await next(stream);
    assert.deepEqual(
      [shown(state), state.Filtered, state.Changes?.[0]?.Value?.By],
      ["state a/db-Password", true, { Accessor }],
    );
    await token.setRules('service "new" { policy = "read" }\nnode "m" { policy = "read" }');
    assert.equal((await next(stream)).Event, "compacted");
    const again = await next(stream);
    assert.equal(shown(again), "state m m/i");
    assert.doesNotMatch(JSON.stringify(again), /"old"/);
  }));

test("with enable_key_list_policy, the journal names only keys that the token may list", () =>
  withServer(
    async (agent) => {
      const { secret } = await newToken(
        agent,
        'key_prefix "a" { policy = "read" }\nkey_prefix "b" { policy = "list" }',
      );
      for (const key of ["a1", "b1"]) await put(agent, key);
      assert.deepEqual(keys(await clientOf(agent, secret).recent()), ["b1"]);
    },
    { config: { acl: aclOn({ enableKeyListPolicy: true }) } },
  ));

test("a refused or blocked watch does not affect other watches on the same stream", () =>
  withServer(
    async (agent) => {
      const { secret } = await newToken(agent, readKeys("a"));
      await put(agent, "a/1");
      await manage(agent, "PUT", "txn", [{ KV: { Verb: "set", Key: "ax", Value: "" } }]);
      const of = ["kv/a/", "changes?kind=kv", "kv/b", "kv/%61x"];
      let since = "";
      const read = async (): Promise<unknown[]> => {
        const seen = new Map<unknown, unknown>();
        for await (const message of clientOf(agent, secret).watch(of, { since })) {
          since = message.ID;
          if (seen.set(message.Of, message.Status ?? shown(message)).size === of.length) break;
        }
        return of.map((name) => seen.get(name));
      };
      assert.deepEqual(await read(), ["state a/1", "state a/1", 403, 403]);
      await put(agent, "a/2");
      assert.deepEqual(await read(), ["change a/2", "change a/2", 403, 403]);
      await agent.settle();
      assert.equal(agent.agent.server.blocked, 0);
    },
    { settings: { http_config: { block_endpoints: ["/v1/kv/ax"] } } },
  ));

test("the web UI's lists can be watched, and invalid watches are refused", () =>
  withServer(async (agent) => {
    await register(agent, "web");
    const { ID } = (await manage(agent, "PUT", "session/create", {})).json();
    for (const [of, wanted] of [
      ["health/state/critical", "m/c"],
      ["session/list", ID],
      ["internal/ui/services", "consul,web"],
      ["internal/ui/nodes", "m,n1"],
    ])
      assert.equal((await next(clientOf(agent).watch([of]))).Changes?.map(({ Key }) => Key).join(), wanted);
    for (const rest of [
      "",
      "?of=x",
      "?of=kv/a&of=kv/a",
      "?of=kv/a?token=x",
      "?of=kv/%25",
      "?of=kv/a&since=-,-",
      "/changes?kind=x",
      "/changes?limit=-1",
    ])
      assert.equal((await agent.fetch("GET", `/v1/watch${rest}`, undefined, as(ROOT))).status, 400, rest);
  }));

// What replicas say when ACLs hide keys or instances, against a real agent.
import assert from "node:assert/strict";
import { test } from "node:test";
import { startTestAgent } from "../../runtimes/testing/index.ts";
import type { ClientFetch, ClientOptions, FollowOptions, Lookup, Replica } from "../../src/client/index.ts";
import { createClient, longPolls, text } from "../../src/client/index.ts";
import { eventually } from "../support/eventually.ts";

const HIDDEN = 'ACLs hide keys: the token needs key_prefix "flags/" { policy = "read" }';
const ANONYMOUS = "00000000-0000-0000-0000-000000000002";
const keys = (prefix: string): string => `key_prefix "${prefix}" { policy = "read" }`;

async function world(mode: string, isAnonymous = false) {
  const tokens = { initial_management: "root", agent: "root" };
  const agent = await startTestAgent({ config: { acl: { enabled: true, default_policy: "deny", tokens } } });
  const { acl, kv, transport } = agent.client;
  for (const key of ["flags/a", "flags/web/b"]) await kv.put(key, "on");
  const { ID } = await acl.policy.create({ Name: "app", Rules: keys("other/") });
  const Policies = [{ ID }];
  if (isAnonymous) await transport.write("PUT", `acl/token/${ANONYMOUS}`, {}, {}, { Policies });
  const token = isAnonymous ? undefined : (await acl.token.create({ Policies })).SecretID;
  const stored = new Map<string, Uint8Array>();
  const clients: AsyncDisposable[] = [];
  const { warn } = console;
  let skippedMs = 0;
  const fetch: ClientFetch = (url, init) => {
    self.paths.push(new URL(url).pathname);
    // A change of rights moves no index, so a long poll shows it when its wait is over.
    return agent.fetch(url.replace(/wait=\d+ms/, "wait=600ms"), init);
  };
  const self = {
    agent,
    paths: [] as string[],
    warnings: [] as string[],
    options: { background: mode === "a stream" || mode === "long polls" } satisfies FollowOptions,
    grant: (Rules: string) => transport.write("PUT", `acl/policy/${ID}`, {}, {}, { Name: "app", Rules }),
    client() {
      const options: ClientOptions = {
        fetch,
        token,
        storage: { get: async (name) => stored.get(name), set: async (name, value) => void stored.set(name, value) },
        clock: { now: () => performance.now() + skippedMs },
      };
      const client = createClient(mode === "long polls" ? { ...options, watchSource: longPolls } : options);
      clients.push(client);
      // A second replica in use makes the refreshes a batch. Some tests take its right away.
      if (mode === "batches")
        client.kv
          .follow("other/x", text, self.options)
          .ready()
          .catch(() => {});
      return client;
    },
    /** Waits until the replica shows this. */
    async shows<T>(replica: Replica<T>, view: (lookup: Lookup<T>) => unknown, expected: unknown) {
      let seen: unknown;
      await eventually(JSON.stringify(expected), async () => {
        skippedMs += self.options.background ? 0 : 31_000;
        seen = view(await replica.ready().catch(() => replica.lookup()));
        return JSON.stringify(seen) === JSON.stringify(expected);
      }).catch(() => assert.deepEqual(seen, expected));
    },
    async [Symbol.asyncDispose]() {
      console.warn = warn;
      for (const client of clients) await client[Symbol.asyncDispose]();
      await agent.close();
    },
  };
  console.warn = (warning) => self.warnings.push(String(warning));
  return self;
}
const messageOf = (error: unknown): string | null => (error as Error | null)?.message ?? null;
const tree = ({ value, stale, error }: Lookup<ReadonlyMap<string, string>>) => [
  [...value.keys()],
  stale,
  messageOf(error),
];
const BOTH = ["a", "web/b"];

for (const mode of ["a stream", "long polls", "single reads", "batches"]) {
  for (const isAnonymous of [false, true])
    test(`with ${mode}, a hidden tree names the right and keeps its value, ${isAnonymous ? "without" : "with"} a token`, async () => {
      await using w = await world(mode, isAnonymous);
      const flags = w.client().kv.followTree("flags/", text, w.options);
      const first = await flags.ready();
      assert.deepEqual([tree(first), first.source, w.warnings], [[[], true, HIDDEN], "none", [HIDDEN]]);
      await w.grant(keys("flags/"));
      await w.shows(flags, tree, [BOTH, false, null]);
      await w.grant(keys("other/"));
      await w.shows(flags, tree, [BOTH, true, HIDDEN]);

      const restarted = w.client().kv.followTree("flags/", text, w.options);
      await w.shows(restarted, tree, [BOTH, true, HIDDEN]);
      assert.equal(restarted.lookup().source, "storage");

      await w.agent.client.kv.deleteTree("flags/a");
      await w.grant(keys("flags/"));
      await w.shows(flags, tree, [["web/b"], false, null]);
      await w.agent.client.kv.deleteTree("flags/");
      await w.shows(flags, tree, [[], false, null]);
      if (mode === "batches") assert.ok(isAnonymous || w.paths.includes("/v1/batch"));
    });

  test(`with ${mode}, the visible part of a tree stays fresh, and its last key can be deleted`, async () => {
    await using w = await world(mode);
    await w.grant(keys("flags/web/"));
    const flags = w.client().kv.followTree("flags/", text, w.options);
    assert.deepEqual(tree(await flags.ready()), [["web/b"], false, HIDDEN]);
    await w.agent.client.kv.put("flags/web/c", "on");
    await w.shows(flags, tree, [["web/b", "web/c"], false, HIDDEN]);
    await w.agent.client.kv.deleteTree("flags/web/");
    await w.shows(flags, tree, [[], true, HIDDEN]);
    assert.deepEqual(w.warnings, []);
  });

  test(`with ${mode}, one key keeps its value when the right is lost, and the error names the right`, async () => {
    await using w = await world(mode);
    await w.grant(keys("flags/"));
    const flag = w.client().kv.follow("flags/a", text, w.options);
    const view = ({ value, stale, error }: Lookup<unknown>) => [value, stale, /key:read/.test(String(error))];
    await w.shows(flag, view, ["on", false, false]);
    await w.grant(keys("other/"));
    await w.shows(flag, view, ["on", true, true]);
  });

  test(`with ${mode}, a lookup says when instances are hidden`, async () => {
    await using w = await world(mode);
    const { catalog } = w.agent.client;
    for (const Node of ["a", "b"]) await catalog.register({ Node, Address: "10.0.0.1", Service: { Service: "web" } });
    const web = w.client().discover("web", w.options);
    const view = ({ value, stale, error }: Lookup<readonly unknown[]>) => [value.length, stale, messageOf(error)];
    const hidden = "ACLs hide instances of web: the token needs service:read and node:read";
    assert.deepEqual(view(await web.ready()), [0, true, hidden]);
    await w.grant('service "web" { policy = "read" } node "a" { policy = "read" }');
    await w.shows(web, view, [1, false, hidden]);
    await catalog.deregister({ Node: "b" });
    await w.shows(web, view, [1, false, null]);
  });
}

test("an empty tree that may be read is no trouble, and costs one more request in all", async () => {
  await using w = await world("single reads");
  await w.grant(keys(""));
  await w.agent.client.kv.deleteTree("flags/");
  for (const prefix of ["flags/", ""]) {
    const flags = w.client().kv.followTree(prefix, text, w.options);
    for (let round = 0; round < 5; round++) await w.shows(flags, tree, [[], false, null]);
    assert.equal(w.paths.splice(0).length, 6);
  }
});

test("a stream does not tell a client without a token that keys are hidden", async () => {
  await using w = await world("a stream", true);
  assert.doesNotMatch(await (await w.agent.fetch("/v1/watch?once&of=kv/flags/")).text(), /Filtered/);
});

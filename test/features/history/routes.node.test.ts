// `?at=`, /v1/history and their commands, on one server.
import assert from "node:assert/strict";
import { test } from "node:test";
import { routes } from "../../../scripts/whole-api.ts";
import { createClient, type History } from "../../../src/client/admin.ts";
import { as, manage, newToken, readKeys, ROOT, statusOf, withServer } from "../../agent/acl/fixture.ts";
import { FakeIo } from "../../cli/fake-io.ts";
import { random } from "../../state/fixtures.ts";
import { type TestAgent, testConfig } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";

const fetchOf =
  ({ running }: TestAgent) =>
  (url: string, init?: RequestInit) =>
    running.fetch(new Request(url, init));
const clientOf = (agent: TestAgent, token = ROOT) => createClient({ token, fetch: fetchOf(agent) });
const put = (agent: TestAgent, key: string, value = "1") => manage(agent, "PUT", `kv/${key}`, value);
const get = (agent: TestAgent, path: string, token = ROOT) => agent.fetch("GET", `/v1/${path}`, undefined, as(token));
const indexOf = ({ agent }: TestAgent) => agent.server.state.lastIndex;
const register = (agent: TestAgent, Node: string, Service: string, check: object = {}) =>
  manage(agent, "PUT", "catalog/register", {
    Node,
    Address: "127.0.0.1",
    Service: { Service },
    Check: { CheckID: Service, Name: "c", ServiceID: Service, Status: "passing", ...check },
  });

/** Runs a command, and returns its exit code and output. `meanwhile` runs while it waits for confirmation. */
async function cli(agent: TestAgent, line: string, meanwhile?: () => Promise<unknown>, input = ""): Promise<string> {
  const io = new FakeIo(line.split(" "));
  io.input = new TextEncoder().encode(input);
  io.env = { CONSUL_HTTP_TOKEN: ROOT };
  Object.defineProperty(io, "fetch", { value: fetchOf(agent) });
  Object.assign(io, { wall: () => agent.platform.wall(), confirm: async () => (await meanwhile?.()) !== undefined });
  return `${await runCli(io)} ${io.out}${io.err}`;
}

test("every route either answers ?at= with its past state or refuses the parameter", () =>
  withServer(async (agent) => {
    await register(agent, "web", "web");
    await put(agent, "web");
    await manage(agent, "PUT", "config", { Kind: "service-defaults", Name: "web", Protocol: "http" });
    await manage(agent, "PUT", "connect/intentions/exact?source=db&destination=web", { Action: "allow" });
    const { ID } = (await manage(agent, "PUT", "session/create", { Node: "web", NodeChecks: [] })).json();
    await manage(agent, "POST", "query", { Name: "web", Session: ID, Service: { Service: "web" } });
    const policy = (await manage(agent, "PUT", "acl/policy", { Name: "web" })).json();
    const tails: Record<string, string> = {
      "health/state/": "any",
      "session/info/": ID,
      "config/": "service-defaults/web",
      "query/": "web/execute",
      "acl/policy/": policy.ID,
      "acl/role/": ID,
      "acl/binding-rule/": ID,
      "connect/intentions/": ID,
    };
    const paths = routes
      .filter(({ method, params }) => method === "GET" && params.includes("at"))
      .map(
        ({ path }) =>
          `${path.slice(4).replace("*", tails[path.slice(4, -1)] ?? "web")}?source=db&destination=web&by=source&name=db&kind=`,
      );
    const answers = async (more: string) => {
      const found: string[] = [];
      for (const path of [
        ...paths,
        "kv/?recurse",
        "kv/?keys",
        "health/service/web?cached",
        "health/service/web?merge-central-config",
      ]) {
        const { status, text } = await get(agent, path + more);
        found.push(`${path} ${status} ${text.replace(/"Index": \d+/, "")}`);
      }
      return found;
    };
    const then = await answers("");
    const index = indexOf(agent);
    await agent.advance(2000);
    await manage(agent, "PUT", "catalog/deregister", { Node: "web" });
    for (const path of [
      "kv/web",
      "config/service-intentions/web",
      "config/service-defaults/web",
      `acl/policy/${policy.ID}`,
    ])
      await manage(agent, "DELETE", path);
    assert.ok((await answers("")).filter((answer) => !then.includes(answer)).length > 30);
    for (const at of [index, "1s"]) assert.deepEqual(await answers(`&at=${at}`), then);
    const txn = (Verb: string) => agent.fetch("PUT", `/v1/txn?at=${index}`, [{ KV: { Verb, Key: "web" } }], as(ROOT));
    assert.deepEqual([(await txn("get")).json().Results[0].KV.Value, (await txn("set")).status], ["MQ==", 400]);
    for (const { method, path } of routes.filter(({ params }) => !params.includes("at")))
      assert.match(
        (await agent.fetch(method, `${path.replace("*", "x")}?at=1s`, undefined, as(ROOT))).text,
        /cannot take \?at=/,
        path,
      );
    for (const path of [
      "kv/web?at=",
      "kv/web?at=x",
      "kv/web?at=99999",
      "kv/web?at=2031-01-01T00:00:00Z",
      "kv/web?at=1s&index=2",
      "catalog/nodes?near=web&at=1s",
      "watch?of=kv/a?at=1s",
      "history?since=x",
    ])
      assert.equal(await statusOf(agent, path, ROOT), 400, path);
    assert.equal(await statusOf(agent, "kv/web?at=1h", ROOT), 410);
    await agent.advance(2000);
    assert.equal(await statusOf(agent, "kv/web?at=1s", ROOT), 404);
  }));

test('a historical read gets 410 or "<not kept>" for data that the journal lacks', () =>
  withServer(
    async (agent) => {
      await put(agent, "beat/1");
      await put(agent, "a");
      await register(agent, "m", "web", { Output: "then" });
      await manage(agent, "POST", "query", { Name: "q", Token: ROOT, Service: { Service: "web" } });
      const at = indexOf(agent);
      await put(agent, "beat/1", "2");
      await register(agent, "m", "web", { Output: "now" });
      for (const path of ["kv/beat/1?", "kv/?recurse", "query/q/execute?"])
        assert.equal(await statusOf(agent, `${path}&at=${at}`, ROOT), 410, path);
      assert.equal(await statusOf(agent, `kv/a?at=${at}`, ROOT), 200);
      assert.equal((await get(agent, `health/checks/web?at=${at}`)).json()[0].Output, "<not kept>");
      assert.deepEqual(
        (await clientOf(agent).changes.recent({ prefix: "beat/" })).map(({ After }) => After?.["Withheld"]),
        ["forgotten"],
      );
      await assert.rejects(createClient({ fetch: async () => new Response("[]") }).kv.get("a", { at }), {
        status: 501,
      });
      for (const journal of [{ keep: "soon" }, { keep: "1s" }, { max_size: "12" }, { exclude: ["a/*"] }])
        assert.throws(() => testConfig({ settings: { journal } }), /journal\.\w+: use/);
    },
    { settings: { journal: { exclude: ["beat/"] } } },
  ));

test("a token with random ACL rules sees history only for data that it can currently read", () =>
  withServer(async (agent) => {
    const names = ["a", "ab", "b"];
    const token = await newToken(agent, readKeys(""));
    for (const name of names) {
      await put(agent, name);
      for (const service of names) await register(agent, name, service);
      await manage(agent, "PUT", "session/create", { Node: name, NodeChecks: [] });
      await manage(agent, "PUT", "config", { Kind: "service-defaults", Name: name });
    }
    const at = indexOf(agent);
    const client = clientOf(agent, token.secret);
    const readable = async (options: { at?: number }) =>
      [
        ...(await client.kv.keys("", options)).value.map((key) => `kv ${key}`),
        ...(await client.catalog.nodes(options)).value.map(({ Node }) => `node ${Node}`),
        ...(await client.health.state("any", options)).value.flatMap(({ Node, CheckID }) => [
          `check ${Node}/${CheckID}`,
          `service ${Node}/${CheckID}`,
        ]),
        ...(await client.session.list(options)).value.map(({ ID }) => `session ${ID}`),
        ...(await client.config.list("service-defaults", options)).value.map(
          ({ Kind, Name }) => `config ${Kind}/${Name}`,
        ),
      ].sort();
    const next = random(1);
    const counts = new Set<number>();
    for (let round = 0; round < 15; round++) {
      const rule = (resource: string, name: string) =>
        `${resource}${next(2) ? "_prefix" : ""} "${name}" { policy = "${next(3) ? "read" : "deny"}" }`;
      await token.setRules(
        ["key", "node", "service", "session"]
          .flatMap((resource) => names.filter(() => next(4)).map((name) => rule(resource, name)))
          .join("\n"),
      );
      const wanted = await readable({});
      const rows: string[] = [];
      for (let until: number | null = at; until !== null;) {
        const { Rows, Next }: History = (await client.history.all({ until, limit: 5 })).value;
        rows.push(...Rows.map(({ Kind, Key }) => `${Kind} ${Key}`));
        until = Next;
      }
      assert.deepEqual([rows.sort(), await readable({ at })], [wanted, wanted]);
      for (const path of ["history/kv/a", `kv/a?at=${at}`])
        assert.equal(await statusOf(agent, path, token.secret), wanted.includes("kv a") ? 200 : 403);
      counts.add(wanted.length);
    }
    assert.ok(counts.size > 4);
    await token.setRules('key_prefix "" { policy = "write" }\nkey "b" { policy = "read" }');
    await assert.rejects(client.history.forget("a"), { status: 403 });
    await assert.rejects(client.history.undo("", { recurse: true, to: 1, cas: (await client.kv.list("")).index }), {
      status: 403,
    });
    await assert.rejects(client.history.undoRestore(1, { cas: 1 }), { status: 403 });
    await token.delete();
    await assert.rejects(client.catalog.nodes({ at }), { status: 403 });
  }));

test("a service's history includes a node's checks only while the service ran on that node", () =>
  withServer(async (agent) => {
    const nodeCheck = (Status: string) => register(agent, "m", "db", { CheckID: "disk", ServiceID: "", Status });
    await nodeCheck("passing");
    await register(agent, "m", "web");
    const at = indexOf(agent);
    await nodeCheck("warning");
    assert.equal(
      await cli(agent, `diff -at=${at} health web`),
      "0 m/web: changed\n  - disk: passing\n  + disk: warning\n",
    );
    await manage(agent, "PUT", "catalog/deregister", { Node: "m", ServiceID: "web" });
    await nodeCheck("critical");
    assert.match(await cli(agent, `diff -at=${at} catalog m`), /^0 m\/web: deleted/);
    for (const more of ["", ` -until=${at + 1}`])
      assert.deepEqual((await cli(agent, `history health web${more}`)).match(/(?<=m\/disk +)\w.*/g), [
        "passing → warning",
      ]);
  }));

test("undo restores keys, large folders and config entries, unless they changed after the preview", () =>
  withServer(async (agent) => {
    await put(agent, "db?flags=7", '{\n"max": 128\n}');
    assert.match(await cli(agent, "undo kv db -yes"), /^1 The last change created db/);
    await put(agent, "db", '{\n"max": 32\n}');
    assert.match(
      await cli(agent, "history kv db"),
      /Initial Management Token .*n1 +"max": 128 → 32, flags 7 → 0\n.*created, 14 B/,
    );
    assert.match(await cli(agent, "undo kv db"), /^1 .*- "max": 32\n {2}\+ "max": 128.*Nothing was changed/s);
    assert.match(await cli(agent, "undo -yes kv db"), /^0/);
    assert.match(await cli(agent, "kv get -detailed db"), /Flags +7.*128/s);
    assert.match(await cli(agent, `kv get -at=${indexOf(agent) - 1} db`), /32/);

    for (let count = 0; count < 150; count++) await put(agent, `f/${count}`);
    await put(agent, "f/password", "hunter2");
    const at = indexOf(agent);
    const exported = await cli(agent, "kv export f/");
    await manage(agent, "DELETE", "kv/f/?recurse");
    assert.match(await cli(agent, "undo kv f/", () => put(agent, "f/new")), /^1 .*Nothing was written/s);
    assert.equal(await cli(agent, "kv get -keys f/"), "0 f/new\n");
    assert.doesNotMatch(await cli(agent, `undo -yes -at=${at} kv f/`), /hunter2/);
    assert.deepEqual([await cli(agent, "kv export f/"), indexOf(agent)], [exported, at + 3]);
    assert.match(await cli(agent, "history forget -yes kv f/password"), /^0 Forgotten/);
    assert.match(await cli(agent, `undo -yes -at=${at} kv f/`), /^1 Skipping f\/password: .*\nNothing was written/);

    const entry = (Protocol: string) =>
      manage(agent, "PUT", "config", { Kind: "service-defaults", Name: "web", Protocol });
    for (const protocol of ["http", "tcp"]) await entry(protocol);
    assert.match(
      await cli(agent, "undo config service-defaults/web", () => entry("grpc")),
      /^1 .*Nothing was written/s,
    );
    await manage(agent, "DELETE", "config/service-defaults/web");
    assert.match(await cli(agent, "undo -yes config service-defaults/web"), /^0/);
    assert.equal((await get(agent, "config/service-defaults/web")).json().Protocol, "grpc");
    for (const Action of ["allow", "deny"])
      await manage(agent, "PUT", "connect/intentions/exact?source=db&destination=web", { Action });
    assert.match(await cli(agent, "undo -yes config service-intentions/web"), /^0/);
    assert.match(await cli(agent, "intention check db web"), /Allowed/);
    assert.match(await cli(agent, `intention check -at=${indexOf(agent) - 1} db web`), /Denied/);
  }));

test("undo skips a key that another session has since locked", () =>
  withServer(async (agent) => {
    const session = async () => (await manage(agent, "PUT", "session/create", { NodeChecks: [] })).json().ID;
    const first = await session();
    const second = await session();
    await put(agent, `app/leader?acquire=${first}`, "first");
    await put(agent, `app/own?acquire=${first}`, "good");
    await put(agent, "app/size", "good");
    const at = indexOf(agent);
    await put(agent, `app/leader?release=${first}`);
    for (const key of ["leader", "new"]) await put(agent, `app/${key}?acquire=${second}`, "second");
    for (const key of ["own", "size"]) await put(agent, `app/${key}`, "bad");
    const output = await cli(agent, `undo kv app/ -at=${at} -yes`);
    const values = ["leader", "new", "own", "size"].map(async (key) => (await get(agent, `kv/app/${key}?raw`)).text);
    assert.deepEqual(await Promise.all(values), ["second", "second", "good", "good"]);
    assert.match(output, /^2 [^]*Skipping app\/leader[^]*Skipping app\/new/);
    assert.doesNotMatch(output, /second/);
    assert.match(await cli(agent, `undo kv app/leader -at=${at} -yes`), /^1 Skipping[^]*Release/);
  }));

test("undoing a snapshot restore brings back the replaced keys and tokens", () =>
  withServer(async (agent) => {
    const backup = await manage(agent, "GET", "snapshot");
    const { secret } = await newToken(agent, readKeys("a"));
    await put(agent, "a");
    await manage(agent, "PUT", "snapshot", backup.bytes);
    assert.match(await cli(agent, "history kv a"), /Management.*deleted\n.*created/);
    assert.match(await cli(agent, "undo restore", () => put(agent, "b")), /^1 .*Nothing was written/s);
    assert.match(await cli(agent, "undo -yes restore"), /^0 .*will be lost.*kv b/s);
    assert.deepEqual([await statusOf(agent, "kv/a", secret), await statusOf(agent, "kv/b", ROOT)], [200, 404]);
    await agent.agent.server.store.recorder.flush();
    const { blobs } = agent.platform;
    for (const name of await blobs.list("journal/"))
      assert.ok(!Buffer.from((await blobs.read(name))!).includes(secret));
  }));

test("block_endpoints also blocks history and undo for the blocked keys", () =>
  withServer(
    async (agent) => {
      await manage(
        agent,
        "PUT",
        "txn",
        ["a/x", "a/y"].map((Key) => ({ KV: { Verb: "set", Key } })),
      );
      const { history } = clientOf(agent);
      assert.deepEqual(
        (await history.kv("a/", { recurse: true })).value.Rows.map(({ Key }) => Key),
        ["a/y"],
      );
      await assert.rejects(history.undo("a/", { recurse: true, to: 1, cas: indexOf(agent) }), { status: 403 });
    },
    { settings: { http_config: { block_endpoints: ["/v1/kv/a/x", "/v1/history/undo/restore"] } } },
  ));

test("a read-only token cannot get an old value by any route", () =>
  withServer(async (agent) => {
    for (const key of ["same", "deleted", "replaced"])
      await put(agent, `app/${key}`, key === "same" ? "open" : "hunter2");
    const at = indexOf(agent);
    await manage(agent, "DELETE", "kv/app/deleted");
    await put(agent, "app/replaced", "new");
    const ways = async (token: string) => {
      const txn = (Verb: string, Key: string) =>
        agent.fetch("PUT", `/v1/txn?at=${at}`, [{ KV: { Verb, Key } }], as(token));
      const paths = ["kv/app/deleted?", "kv/app/replaced?", "kv/app/?recurse&"].map((path) => `${path}at=${at}`);
      paths.push(`history/undo/kv/app/?to=${at}`, "history", "history/kv/app/deleted", "history/kv/app/?recurse");
      const replies = await Promise.all([
        ...paths.map((path) => get(agent, path, token)),
        txn("get", "app/deleted"),
        txn("get-tree", "app/"),
      ]);
      const streamed = { status: 200, text: JSON.stringify(await clientOf(agent, token).changes.recent()) };
      return [...replies, streamed].map(({ status, text }) => (text.includes(btoa("hunter2")) ? "shown" : status));
    };
    const reader = await newToken(agent, readKeys("app/"));
    assert.deepEqual(await ways(reader.secret), [403, 403, 403, 403, 200, 200, 200, 403, 403, 200]);
    assert.equal((await get(agent, `kv/app/same?raw&at=${at}`, reader.secret)).text, "open");
    assert.equal((await get(agent, `kv/app/?keys&at=${at}`, reader.secret)).json().length, 3);
    const [row] = (await get(agent, "history/kv/app/replaced", reader.secret)).json().Rows;
    assert.deepEqual([row.Before.Withheld, row.After.Value], ["permission", btoa("new")]);
    await reader.setRules('key_prefix "app/" { policy = "write" }');
    assert.deepEqual(await ways(reader.secret), Array(10).fill("shown"));
    assert.throws(() => testConfig({ settings: { journal: { old_values: "list" } } }), /use "read" or "write"/);
  }));

test("an old config entry needs write access by any route", () =>
  withServer(async (agent) => {
    const write = async (word: string) => {
      for (const entry of [
        { Kind: "proxy-defaults", Name: "global", Config: { word } },
        { Kind: "service-resolver", Name: "web", Meta: { word }, Subsets: { [word]: {} }, DefaultSubset: word },
        { Kind: "service-intentions", Name: "db", Sources: [{ Name: "web", Action: "deny", Description: word }] },
      ])
        await manage(agent, "PUT", "config", entry);
    };
    await manage(agent, "PUT", "config", { Kind: "service-defaults", Name: "web", Protocol: "tcp" });
    await manage(agent, "PUT", "config", { Kind: "mesh", Meta: { word: "hunter2" } });
    const Proxy = { DestinationServiceName: "web" };
    const Service = { Kind: "connect-proxy", Service: "web-proxy", Port: 1, Proxy };
    await manage(agent, "PUT", "catalog/register", { Node: "a", Address: "127.0.0.1", Service });
    await write("hunter2");
    const at = `at=${indexOf(agent)}`;
    await write("new");
    await manage(agent, "DELETE", "config/mesh/mesh");
    const ways = (token: string, paths: string[]) =>
      Promise.all(paths.map((path) => get(agent, path, token))).then((replies) =>
        replies.map(({ status, text }) => (text.includes("hunter2") ? "shown" : status)),
      );
    const global = ["proxy-defaults/global", "proxy-defaults", "mesh/mesh"].map((name) => `config/${name}?${at}`);
    global.push("history", "history/config/mesh/mesh");
    const derived = ["discovery-chain/web?", "connect/intentions?"]
      .concat(["catalog/service", "health/service"].map((area) => `${area}/web-proxy?merge-central-config&`))
      .concat("catalog/node-services/a?merge-central-config&")
      .map((path) => path + at);
    assert.deepEqual(await ways("", global), [403, 403, 403, 200, 200]);
    const [row] = (await get(agent, "history/config/proxy-defaults/global", "")).json().Rows;
    assert.deepEqual([row.Before.Withheld, row.After.Config, row.By], ["permission", { word: "new" }, undefined]);
    assert.doesNotMatch(JSON.stringify(await clientOf(agent, "").changes.recent()), /hunter2/);
    const nodes = 'node_prefix "" { policy = "read" }';
    const reader = await newToken(agent, `${nodes} service_prefix "web" { policy = "read" }`);
    assert.deepEqual(await ways(reader.secret, derived), Array(5).fill(403));
    const harmless = ["config/service-defaults/web", "catalog/service/web-proxy", "internal/ui/services"];
    assert.deepEqual(
      await ways(
        reader.secret,
        harmless.map((path) => `${path}?${at}`),
      ),
      [200, 200, 200],
    );
    await reader.setRules(`${nodes} mesh = "write" service_prefix "" { policy = "write" intentions = "write" }`);
    assert.deepEqual(await ways(reader.secret, [...global, ...derived]), Array(10).fill("shown"));
  }));

test("the secrets of old nodes, services and checks need write access, and no list of changes has them", () =>
  withServer(async (agent) => {
    const Definition = { HTTP: "http://127.0.0.1:1/?apikey=hunter2", Header: { Authorization: ["Bearer hunter2"] } };
    await manage(agent, "PUT", "catalog/register", {
      Node: "a",
      Address: "127.0.0.1",
      NodeMeta: { ipmi_password: "hunter2" },
      Service: { Service: "web", Meta: { db: "postgres://app:hunter2@db/app", zone: "west" } },
      Check: { Name: "c", ServiceID: "web", Definition, Output: "HTTP GET http://web/?k=hunter2: 200 OK" },
    });
    await manage(agent, "PUT", "config", { Kind: "proxy-defaults", Name: "global", Config: { api_key: "hunter2" } });
    const past = `health/service/web?at=${indexOf(agent)}`;
    await manage(agent, "PUT", "catalog/deregister", { Node: "a" });
    const rules = (policy: string) =>
      `node_prefix "" { policy = "${policy}" } service_prefix "" { policy = "${policy}" }`;
    const token = await newToken(agent, rules("read"));
    // The store of the past is cached, so each order matters.
    for (const [policy, secrets] of [
      ["write", 5],
      ["read", 0],
      ["write", 5],
    ] as const) {
      await token.setRules(rules(policy));
      const { text } = await get(agent, past, token.secret);
      assert.deepEqual([text.split("hunter2").length - 1, text.includes("west")], [secrets, true], policy);
    }
    const rows = (await get(agent, "history")).text + JSON.stringify(await clientOf(agent).changes.recent());
    assert.deepEqual([rows.includes("hunter2"), rows.includes("west")], [false, true]);
  }));

test("history and diff hide the same values, which ?at= returns whole", () =>
  withServer(async (agent) => {
    const values = { "api-key": "hunter2", url: "redis://:hunter2@db", settings: '{"db": {"password": "hunter2"}}' };
    const empty = indexOf(agent);
    for (const [key, value] of Object.entries({ ...values, max_tokens: 4096 }))
      await put(agent, `app/${key}`, value as string);
    await manage(agent, "PUT", "config", { Kind: "proxy-defaults", Name: "global", Config: { token: "hunter2" } });
    const rows = (await clientOf(agent).history.kv("app/", { recurse: true })).value.Rows;
    assert.deepEqual(
      rows.map(({ After }) => After!["Withheld"]),
      [undefined, "secret", "secret", "secret"],
    );
    const keys = await cli(agent, `diff -at=${empty} -recurse kv app/`);
    const entries = await cli(agent, `diff -at=${empty} config proxy-defaults`);
    assert.match(keys + entries, /^0 [^]*4096[^]*Config.token/);
    assert.doesNotMatch(keys + entries, /hunter2/);
    assert.match((await get(agent, `kv/app/url?raw&at=${indexOf(agent)}`)).text, /hunter2/);
  }));

test("undoing a folder skips and reports forgotten and excluded keys", () =>
  withServer(
    async (agent) => {
      const keys = ["app/a", "app/gone", "app/key", "app/beat/1"];
      for (const key of keys) await put(agent, key, "old");
      const at = indexOf(agent);
      for (const key of [...keys, "app/later"]) await put(agent, key, "new");
      for (const path of ["kv/app/gone", "history/kv/app/gone", "history/kv/app/key"])
        await manage(agent, "DELETE", path);
      const said = await cli(agent, `undo -yes -at=${at} kv app/`);
      assert.match(said, /^2 [^]*app\/a: changed[^]*app\/later: deleted\n[^:]*\nWritten/);
      assert.deepEqual(said.match(/(?<=Skipping ).*(?=:)/g)?.sort(), [
        "app/gone",
        "app/key",
        "the keys under app/beat/",
      ]);
      assert.deepEqual(
        (await get(agent, "kv/app/?recurse"))
          .json()
          .map(({ Key, Value }: Record<string, string>) => `${Key}=${atob(Value!)}`),
        ["app/a=old", "app/beat/1=new", "app/key=new"],
      );
      assert.match(await cli(agent, `undo -yes -at=${at} kv app/`), /^1 [^]*Nothing was written/);
      for (const name of ["app/key", "app/beat/"])
        assert.match(await cli(agent, `undo -yes -at=${at} kv ${name}`), /^1 .*journal/);
    },
    { settings: { journal: { exclude: ["app/beat/"] } } },
  ));

const many = (length: number, item: (at: number) => object) => Array.from({ length }, (_, at) => item(at));
const LARGE_ENTRIES = {
  "service-intentions": { Sources: many(1000, (at) => ({ Name: `${at}`.padEnd(490, "s"), Action: "allow" })) },
  "http-route": {
    Parents: many(1000, (at) => ({ Name: `${at}`.padEnd(505, "p") })),
    Rules: [{ Matches: [{ Path: { Match: "exact", Value: "/" } }, ...many(1000, () => ({}))] }],
  },
  "api-gateway": {
    Listeners: [
      { Port: 1, Protocol: "tcp", TLS: { Certificates: many(1000, (at) => ({ Name: `${at}`.padEnd(505, "c") })) } },
    ],
  },
};

for (const [Kind, fields] of Object.entries(LARGE_ENTRIES))
  test(`${Kind} that its defaults make larger than a request can be undone and written back`, () =>
    withServer(async (agent) => {
      const inTurns = async <T>(work: Promise<T>): Promise<T> => {
        const state = { isDone: false };
        const ended = work.finally(() => (state.isDone = true));
        while (!state.isDone) await agent.advance(1);
        return ended;
      };
      const read = async () => {
        const entry = (await inTurns(get(agent, `config/${Kind}/web`))).json();
        return JSON.stringify({ ...entry, CreateIndex: 0, ModifyIndex: 0, Hash: 0 });
      };
      await inTurns(manage(agent, "PUT", "config", { Kind, Name: "web", ...fields }));
      const before = await read();
      assert.ok(before.length > 512 * 1024);
      for (const line of [`undo -yes config ${Kind}/web`, "config write -"]) {
        await inTurns(manage(agent, "DELETE", `config/${Kind}/web`));
        const output = await inTurns(cli(agent, line, undefined, before));
        assert.ok(output.startsWith("0 "), output.slice(-200));
        assert.ok((await read()) === before, line);
      }
    }));

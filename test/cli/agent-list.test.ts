// A list in -http-addr. The agents are scripted, and each host's name says what it does.
import assert from "node:assert/strict";
import { test } from "node:test";
import { createClient } from "../../src/client/client.ts";
import { packSnapshotFile } from "../../src/server/snapshots/pack-snapshot-file.ts";
import { FrameWriter } from "../../src/codec/snapshot-frame.ts";
import { type Answer, type Asked, never, type Responder } from "../client/fake-agent.ts";
import { commandTable, runCli } from "../support/commands.ts";
import { FakeIo, run, until } from "./fake-io.ts";

const isProbe = ({ url }: Asked): boolean => url.pathname === "/v1/status/leader";
const hostsOf = (io: FakeIo): string[] =>
  io.agent.asked.filter((each) => !isProbe(each)).map(({ url }) => url.hostname);

/** Hosts that are not dead, silent or without a leader leave all but the search's request to `answer`. */
const agents =
  (answer: Responder = () => ({ status: 403, body: "Permission denied" })): Responder =>
  (asked) => {
    const { hostname } = asked.url;
    if (hostname.startsWith("dead")) throw new Error("connect ECONNREFUSED");
    if (hostname.startsWith("silent")) return never(asked);
    if (isProbe(asked)) return { body: hostname.startsWith("leaderless") ? '""' : '"10.0.0.1:8300"' };
    return answer(asked);
  };

/** Runs a command, while its clock moves. One that keeps running is interrupted after its first request. */
async function runOut(line: string, answer: Responder, prepare: (io: FakeIo) => void = () => {}): Promise<FakeIo> {
  const io = new FakeIo(line.split(" ").filter(Boolean), answer);
  prepare(io);
  let isOver = false;
  const done = runCli(io).finally(() => (isOver = true));
  await until(() => {
    if (hostsOf(io).length > 0) io.signal("SIGINT");
    if (io.agent.asked.length > 0) io.advance(500);
    return isOver;
  });
  await done;
  return io;
}

/** The commands that must go to one particular agent. */
const AT_ONE_AGENT = [
  ..."debug info join leave lock-out maint monitor reload".split(" "),
  "acl set-agent-token",
  "authority replace",
  "connect envoy",
  "operator raft keep",
  "operator raft recover",
  "services deregister",
  "services register",
  "xds bootstrap",
  "xds show",
];

/** These look for an instance at every agent. */
const ASKING_ALL = ["run", "services drain", "services wait"];

/** What a command needs to get as far as a request. */
const WORDS: Record<string, string> = {
  "acl set-agent-token": "default t",
  "acl explain": "-needs=key:read:a",
  "acl token create": "-policy-name=a",
  "acl token create-app": "web",
  "acl policy create": "-name=a -rules=@empty",
  "acl role create": "-name=a -policy-name=a",
  "acl auth-method create": "-name=a -type=jwt -config={}",
  "acl binding-rule create": "-method=a -bind-type=role -bind-name=a",
  ...Object.fromEntries(
    ["read", "update", "delete"].flatMap((verb) => [
      [`acl token ${verb}`, "-accessor-id=a"],
      [`acl binding-rule ${verb}`, "-id=a"],
      ...["policy", "role", "auth-method"].map((kind) => [`acl ${kind} ${verb}`, "-name=a"]),
    ]),
  ),
  "acl role update": "-id=a",
  "acl token clone": "-accessor-id=a",
  "acl templated-policy read": "-name=a",
  "acl templated-policy preview": "-name=a",
  "alerts retire": "web",
  "alerts test": "a",
  apply: "stack",
  "config delete": "-kind=service-defaults -name=a",
  "config list": "-kind=service-defaults",
  "config read": "-kind=service-defaults -name=a",
  "config write": "entry.json",
  "connect ca set-config": "-config-file=entry.json",
  diff: "-at=1m kv a",
  dump: "out",
  event: "-name=a",
  exec: "true",
  "force-leave": "n1",
  "history forget": "-yes kv a",
  "intention check": "a b",
  "intention create": "a b",
  "intention delete": "a b",
  "intention get": "a b",
  "intention match": "a",
  "invite delete": "a",
  join: "n1",
  keyring: "-list",
  "kv delete": "a",
  "kv get": "a",
  "kv import": "@keys.json",
  "kv increment": "a",
  "kv put": "a b",
  lock: "a true",
  "lock-out": "n1",
  login: "-method=a -bearer-token-file=entry.json -token-sink-file=out",
  logout: "-token=a",
  "operator primary move": "dc2",
  "operator raft remove-peer": "-id=a",
  plan: "stack",
  "recovery-file save": "out",
  rtt: "a b",
  run: "-name=web -address=10.0.0.9 true",
  "secrets save": "out",
  "services drain": "-id=web",
  "services export": "-name=a -consumer-peers=b",
  "services wait": "-name=web",
  "snapshot restore": "state.snap",
  "snapshot save": "out",
  undo: "kv a",
  watch: "-type=nodes",
  "xds show": "a",
  "xds status": "-service=a",
};
const FILES = {
  empty: "",
  "entry.json": '{"Kind":"service-defaults","Name":"a"}',
  "keys.json": '[{"key":"a","value":""}]',
  "stack/keys/a": "b",
};
const SNAPSHOT = await packSnapshotFile(new FrameWriter().finish(), 1, 0);

function equip(io: FakeIo): void {
  for (const [path, text] of Object.entries(FILES)) io.files.set(path, new TextEncoder().encode(text));
  io.files.set("state.snap", SNAPSHOT);
  const unused = (): never => assert.fail("the agent refuses the command before that");
  Object.assign(io, {
    archive: unused,
    installer: async () => ({ absolute: String, list: async () => [] }),
    memoryAgent: unused,
    supervisor: async () => ({ whenShellEnds: () => () => {}, isStuckBehindShell: () => false }),
  });
}

test("the commands that refuse a list are those about one agent", () => {
  const names = commandTable.filter(({ http }) => http === "agent").map(({ name }) => name);
  assert.deepEqual(names.sort(), AT_ONE_AGENT.toSorted());
});

for (const { name, http } of commandTable) {
  const line = (list: string): string => `${name} -http-addr=${list} ${WORDS[name] ?? ""}`;
  if (http === "agent")
    test(`\`${name}\` refuses a list, and sends nothing`, async () => {
      const { code, err, lines } = await run(line("a:1,b:1"), agents());
      assert.notEqual(code, 0);
      assert.match(err, /must go to one particular agent.* Give -http-addr one address/);
      assert.deepEqual(lines, []);
    });
  else if (http !== undefined)
    test(`\`${name}\` gets past a dead and a silent address`, async () => {
      const io = await runOut(line("dead:1,silent:1,live:1"), agents(), equip);
      // `ui` asks only for the leader, and then finds that this runtime cannot listen.
      if (name === "ui") assert.match(io.err, /cannot listen/);
      else if (ASKING_ALL.includes(name)) assert.ok(hostsOf(io).includes("live"), io.err);
      else assert.deepEqual(new Set(hostsOf(io)), new Set(["live"]), io.err);
    });
}

test("the forms of a command that are about one agent refuse a list", async () => {
  for (const line of [
    "rtt LIST a",
    "xds status LIST",
    ...["event", "agent_service", "connect_leaf"].map((type) => `watch LIST -type=${type} -service=a`),
  ]) {
    const { err, lines } = await run(line.replace("LIST", "-http-addr=a:1,b:1"), agents());
    assert.match(err, /must go to one particular agent/, line);
    assert.deepEqual(lines, []);
  }
});

test("a command starts at the first address, and a repeated flag replaces the earlier one", async () => {
  for (let round = 0; round < 20; round++)
    assert.deepEqual(hostsOf((await run("kv get -http-addr=x:1 -http-addr=a:1,b:1,c:1 k", agents())).io), ["a"]);
});

test("an agent with a leader is preferred, but one without still answers", async () => {
  assert.deepEqual(hostsOf(await runOut("members -http-addr=leaderless:1,live:1", agents())), ["live"]);
  assert.deepEqual(hostsOf(await runOut("members -http-addr=silent:1,leaderless:1", agents())), ["leaderless"]);
});

test("if no address answers, the error gives the reason for each, and no write is in doubt", async () => {
  const page = (): Answer => ({ headers: { "Content-Type": "text/html" }, body: "<html>" });
  for (const line of ["kv put LIST a b", "event LIST -name=a", "doctor LIST", "lock LIST a true"]) {
    const { code, err } = await run(line.replace("LIST", "-http-addr=dead1:1,dead2:2,web:3"), (asked) =>
      asked.url.hostname === "web" ? page() : agents()(asked),
    );
    assert.equal(code, 1);
    assert.equal(
      err.slice(err.indexOf("no agent")),
      `no agent in -http-addr answers:
  http://dead1:1: dial tcp dead1:1: connect: connection refused
  http://dead2:2: dial tcp dead2:2: connect: connection refused
  http://web:3: the reply (status 200) is not an agent's: check the address and any proxy\n`,
    );
  }
});

test("a write whose reply is lost is repeated only with its key, and otherwise not at all", async () => {
  const breaking = agents(({ url }) => {
    if (url.hostname === "a") throw new Error("read ECONNRESET");
    return { body: "true", headers: { "X-Proconsul-Idempotency": "honoured" } };
  });
  const put = await run("kv put -http-addr=a:1,b:1 k v", breaking);
  const [first, second] = put.lines.filter((line) => line.startsWith("PUT"));
  assert.deepEqual([put.code, hostsOf(put.io), second], [0, ["a", "b"], first]);
  assert.match(first!, /^PUT \/v1\/once\//);

  const event = await run("event -http-addr=a:1,b:1 -name=deploy", breaking);
  assert.deepEqual([event.code, hostsOf(event.io)], [1, ["a"]]);
  assert.match(event.err, /the write may have happened/);
});

test("a read under agent/ goes on at the next address", async () => {
  const { code, io } = await run(
    "members -http-addr=a:1,b:1",
    agents(({ url }) => {
      if (url.hostname === "a") throw new Error("read ECONNRESET");
      return { body: [{ Name: "n1", Addr: "10.0.0.1", Port: 1, Status: 1, Tags: {} }] };
    }),
  );
  assert.deepEqual([code, hostsOf(io)], [0, ["a", "b"]]);
});

test("a snapshot that breaks off names the list's agents", async () => {
  const body = (): ReadableStream => new ReadableStream({ pull: (stream) => stream.error(new Error("aborted")) });
  const headers = { "Content-Type": "application/x-gzip", "X-Consul-Index": "1" };
  const answer = agents(() => new Response(body(), { headers }));
  assert.match((await run("snapshot save -http-addr=a:1,b:1 out", answer)).err, /the agent at a:1 or b:1 broke off/);
});

test("a bad list is refused with what to do, and nothing is sent", async () => {
  const many = Array.from({ length: 11 }, (_, at) => `a:${at + 1}`).join();
  for (const [list, error] of [
    ["a:1,", /empty entry/],
    [",a:1", /empty entry/],
    ["a:1, ,b:1", /empty entry/],
    ["a:1 b:1", /separate addresses with commas/],
    ["a:1;b:1", /separate addresses with commas/],
    ["a:1,b:x", /bad address "b:x"/],
    ["a:1,ftp://b:1", /Unknown protocol scheme: ftp/],
    ["unix:///a.sock,b:1", /Unix socket cannot be part of a list/],
    ["b:1,unix:///a.sock", /Unix socket cannot be part of a list/],
    ["https://a:1,b:1", /mixes HTTPS and plain HTTP/],
    [many, /at most 10 addresses/],
  ] as const) {
    const { code, err, lines } = await run(["kv", "get", `-http-addr=${list}`, "k"], agents());
    assert.match(err, error, list);
    assert.deepEqual([code, lines], [1, []]);
  }
});

test("spaces, a repeated address and a comma in a path do no harm", async () => {
  const urlOf = async (command: string, list: string, env = {}): Promise<string | undefined> =>
    (await run([command, `-http-addr=${list}`], agents(), (io) => (io.env = env))).io.agent.asked
      .at(-1)
      ?.url.href.replace(/\/v1\/.*/, "");
  assert.equal(await urlOf("members", " dead:1 , b:1/ "), "http://b:1");
  assert.equal(await urlOf("members", "https://dead:1,b:1", { CONSUL_HTTP_SSL: "true" }), "https://b:1");
  assert.equal(await urlOf("info", "a:1,http://a:1/"), "http://a:1");
  assert.equal(await urlOf("info", "http://a:1/x,y"), "http://a:1/x,y");
});

test("CONSUL_HTTP_ADDR takes no list, unless the flag replaces it", async () => {
  const withList = (io: FakeIo): void => void (io.env = { CONSUL_HTTP_ADDR: "a:1,b:1" });
  for (const line of ["members", "leave"]) {
    const { code, err, lines } = await run(line, agents(), withList);
    assert.match(err, /^CONSUL_HTTP_ADDR takes one address.* Give a list with -http-addr/);
    assert.deepEqual([code, lines], [1, []]);
  }
  assert.deepEqual(hostsOf((await run("members -http-addr=c:1", agents(), withList)).io), ["c"]);
});

test("the commands and the client use HTTPS where an address must mean it, and elsewhere do as Consul", async () => {
  const secure = ["dc.example.workers.dev", "DC.Example.Workers.Dev./", "app.pages.dev/consul", "a.example.com:443"];
  const plain = ["consul.service.consul:8500", "consul.internal", "consul.dev", "10.0.0.1", "[::1]:8500", "a:4430"];
  const cases = [
    ...[...secure, "http://dc.example.workers.dev"].map((address) => [address, "https:"] as const),
    ...[...plain, "a.workers.dev.internal", "a/b.workers.dev", "http://a:443"].map((each) => [each, "http:"] as const),
  ];
  for (const [address, protocol] of cases) {
    const { io } = await run(["info", `-http-addr=${address}`], agents());
    const used = [io.agent.asked[0]!.url.protocol];
    const fetch = async (url: string): Promise<Response> => (used.push(new URL(url).protocol), Response.json("a"));
    for (const where of [{ address }, { addresses: [address] }])
      await createClient({ ...where, fetch, token: "t" }).status.leader();
    assert.deepEqual([...new Set(used)], [protocol], address);
  }
});

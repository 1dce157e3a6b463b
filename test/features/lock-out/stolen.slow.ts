// A stolen client agent and a stolen server, with real processes. As root, each has a network namespace of its own.
// STOLEN_SECONDS says how long each thief keeps trying.
import { PING_PATH } from "../../../src/rpc/servers/ping.ts";
import { freePorts } from "../../support/ports.ts";
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { request } from "node:https";
import { join } from "node:path";
import { test, type TestContext } from "node:test";
import { pace } from "../../support/eventually.ts";
import { Network, whyNoNetwork } from "../../system/clusters/network.ts";
import { Machine } from "../init/machines.ts";

const TRYING_MS = 1000 * Number(process.env.STOLEN_SECONDS ?? 4);
const fileOf = (machine: Machine, name: string): string => readFileSync(join(machine.dataDir, name), "utf8");
const keysOf = (machine: Machine): string[] => JSON.parse(fileOf(machine, "serf%2Flocal.keyring"));
const caFileOf = (machine: Machine): string => join(machine.configDir, "tls/agent-ca.pem");

/** One request on a new TLS connection. It returns the status and the body, or the error. */
function overTls(machine: Machine, port: string, path: string, options: object, body = ""): Promise<string> {
  return new Promise((resolve) => {
    request({ host: machine.host, port: machine.ports[port], path, agent: false, ...options }, async (reply) =>
      resolve(`${reply.statusCode} ${(await reply.toArray()).join("")}`),
    )
      .on("error", (error) => resolve(error.message))
      .end(body);
  });
}

/** Writes and reads through these agents until it is stopped, and returns what has failed. */
function application(t: TestContext, machines: readonly Machine[], ca: string, token: string): () => Promise<string[]> {
  const failures: string[] = [];
  const options = { ca, headers: { "X-Consul-Token": token } };
  const stopping = new AbortController();
  t.after(() => stopping.abort());
  let rounds = 0;
  const running = machines.map(async (machine) => {
    for (let count = 0; !stopping.signal.aborted; count++, rounds++) {
      const path = `/v1/kv/app/${machine.name}`;
      const put = await overTls(machine, "https", path, { ...options, method: "PUT" }, String(count));
      const got = await overTls(machine, "https", `${path}?raw`, options);
      if (put !== "200 true" || got !== `200 ${count}`) failures.push(`${machine.name}: ${put}; ${got}`);
      await pace(100);
    }
  });
  return async () => {
    stopping.abort();
    await Promise.all(running);
    assert.ok(rounds > 2 * machines.length);
    return failures;
  };
}

test("a stolen machine is locked out while it runs, and the others keep working", async (t) => {
  const roles = { s1: "node", s2: "bun", s3: "deno", s4: "bun", c1: "deno", thief: "bun", away: "node" } as const;
  const network = whyNoNetwork() === null ? Network.make(Object.keys(roles).length) : null;
  const all: Machine[] = [];
  for (const [name, runtime] of Object.entries(roles)) {
    const machine = await Machine.create(t, name, runtime);
    const place = network?.places[all.length];
    if (place) [machine.host, machine.wrapper] = [place.address, [...place.enter]];
    all.push(machine);
  }
  t.after(() => network?.remove());
  const [s1, s2, s3, s4, c1, thief, away] = all;
  for (const { configDir } of all) {
    mkdirSync(configDir);
    // Seven agents share a few cores with other tests, and an election would fail a write.
    writeFileSync(join(configDir, "patience.hcl"), "performance { raft_multiplier = 10 }");
  }
  await s1.setUp();
  let { token } = s1;
  const cli = (machine: Machine, ...words: string[]) => machine.run(words, { env: { CONSUL_HTTP_TOKEN: token } });
  const voters = async (): Promise<string> =>
    ((await s2.api("GET", "operator/raft/configuration", token)).json?.Servers ?? [])
      .flatMap(({ Node, Voter }) => (Voter ? [Node] : []))
      .sort()
      .join();
  await s1.untilNodes(token, ["s1"]);
  const forServers = await s1.invite(token, "-server", "-uses=2");
  const forClients = await s1.invite(token, "-uses=4");
  for (const machine of [s2, s3, c1, thief, away])
    await machine.setUp(machine.name[0] === "s" ? forServers : forClients);
  await c1.untilNodes(token, ["s1", "s2", "s3", "c1", "thief", "away"]);
  await s2.until("three servers vote", async () => (await voters()) === "s1,s2,s3");
  const firstCa = readFileSync(caFileOf(s1), "utf8");
  await s1.api("PUT", "acl/policy", token, { Name: "app", Rules: 'key_prefix "app/" { policy = "write" }' });
  const appToken = (await s1.api("PUT", "acl/token", token, { Policies: [{ Name: "app" }] })).json.SecretID;

  /** The machine is restarted, and tries to join and to write. It must never show up, or learn a key. */
  async function getsNothing(stolen: Machine, known: string): Promise<void> {
    const before = keysOf(stolen);
    await stolen.kill();
    stolen.start();
    await stolen.until("it has started", async () => (await stolen.api("GET", "status/peers", "")).status !== 0);
    for (const untilMs = performance.now() + TRYING_MS; performance.now() < untilMs; await pace(500)) {
      for (const { host, ports } of [s2, c1])
        assert.notEqual((await stolen.api("PUT", `agent/join/${host}:${ports["serf-lan"]}`, known)).status, 200);
      assert.notEqual((await stolen.api("PUT", "kv/app/stolen", appToken, {})).status, 200);
      for (const path of ["agent/members", "catalog/nodes"])
        assert.doesNotMatch((await s2.api("GET", path, token)).text, new RegExp(`"${stolen.name}"`));
    }
    assert.equal((await s2.api("GET", "kv/app/stolen", token)).status, 404);
    assert.deepEqual(keysOf(stolen), before);
    assert.ok(keysOf(s2).every((key) => !before.includes(key)));
  }

  await t.test("a wrong name, a wrong place or a dry run changes nothing", async () => {
    const before = keysOf(s2);
    const { ID } = (await s2.api("GET", "catalog/node/thief", token)).json.Node;
    for (const [machine, words, message] of [
      [s2, ["lock-out", "theif"], /No member or node of dc1 has the name "theif"/],
      [s2, ["lock-out", ID.slice(0, 8)], /its name is "thief"/],
      [c1, ["lock-out", "thief"], /c1 is a client agent/],
      [s2, ["lock-out", "s1"], /s1 is a server.*authority replace -stolen s1/],
      [s2, ["authority", "replace", "-stolen=s2", "-new-token-file=unused"], /This is s2 itself/],
      [s2, ["authority", "replace", "-stolen=s1", `-new-token-file=${s1.dataDir}/management.token`], /exists already/],
    ] as const) {
      const { code, err } = await cli(machine, ...words);
      assert.deepEqual([code, message.test(err)], [1, true], err);
    }
    assert.equal((await s2.api("PUT", "operator/lock-out", appToken, { Node: "thief" })).status, 403);
    const known = { Node: "s1", ReplaceAuthority: true, NewToken: token };
    assert.match((await s2.api("PUT", "operator/lock-out", token, known)).text, /compromised server may know it/);
    assert.match((await cli(s2, "lock-out", "-dry-run", "thief")).out, /Would lock out thief\.\n5 of 5 agents/);
    assert.deepEqual(keysOf(s2), before);
  });

  await t.test("a client agent loses its tokens, its invitation, its certificate and its place", async (t) => {
    const { acl } = JSON.parse(fileOf(thief, "init-settings.json"));
    const { chain: cert, key } = JSON.parse(fileOf(thief, "agent-certificate.json"));
    const call = () => overTls(s2, "server", "/rpc/1/ping", { ca: firstCa, cert, key, method: "POST" }, "x");
    assert.match(await call(), /^200/);
    await Promise.all([away.kill(), s3.kill()]);
    await s2.until("a write works", async () => (await c1.api("PUT", "kv/app/a", appToken, {})).status === 200);
    const stop = application(t, [c1, s2], firstCa, appToken);
    const { out, err } = await cli(s2, "lock-out", "thief");
    assert.match(out, /^Locked out thief\.\n3 of 5 agents have the new gossip key\./, err);
    assert.match(out, /by themselves.*\n {2}s3 in dc1: .*\n {2}away in dc1: /);
    for (const secret of [acl.tokens.agent, acl.tokens.dns])
      assert.equal((await s2.api("GET", "acl/token/self", secret)).status, 403);
    assert.match(await call(), /^496 .*from before a lock-out/);
    assert.match((await s4.init(forClients)).err, /expired, used up or unknown/);
    await getsNothing(thief, token);
    assert.match(thief.log, /"thief\\?" was locked out/);
    assert.deepEqual(await stop(), []);
    assert.match((await cli(s2, "lock-out", "thief")).out, /^Locked out thief/);
  });

  await t.test("a machine that takes another's name and token does not get the key", async () => {
    await thief.kill();
    const hcl = join(thief.configDir, "init.hcl");
    const before = keysOf(thief);
    writeFileSync(hcl, readFileSync(hcl, "utf8").replace('"thief"', '"away"'));
    writeFileSync(join(thief.dataDir, "init-settings.json"), fileOf(away, "init-settings.json"));
    thief.start();
    await thief.until("it is refused", () => /not the machine that was \\?"away/.test(thief.log));
    assert.deepEqual(keysOf(thief), before);
    await thief.kill();
  });

  await t.test("a server and a client agent that were off catch up", async () => {
    for (const machine of [s3, away]) machine.start();
    await away.untilNodes(token, ["s1", "s2", "s3", "c1", "away"]);
    await s2.until("three servers vote", async () => (await voters()) === "s1,s2,s3");
    for (const machine of [s1, s3, c1, away]) assert.deepEqual(keysOf(machine), keysOf(s2));
    assert.equal((await cli(away, "keyring", "-list")).code, 0);
  });

  await t.test("a stolen leader loses the authority, the lead and the management token", async (t) => {
    await s2.until("s1 leads", async () => {
      const { ID, Leader } =
        (await s2.api("GET", "operator/raft/configuration", token)).json?.Servers.find(({ Node }) => Node === "s1") ??
        {};
      if (Leader === false) await s2.api("POST", `operator/raft/transfer-leader?id=${ID}`, token);
      return Leader;
    });
    await away.kill();
    const stolenToken = token;
    const authority = fileOf(s1, "agent-authority.pem");
    const stop = application(t, [c1, s2, s3], firstCa, appToken);
    const { out, err } = await cli(s2, "authority", "replace", "-stolen=s1", "-new-token-file=new.token");
    assert.match(out, /^Locked out s1\.\n3 of 4 agents have the new agent CA/, err);
    token = readFileSync(join(s2.dir, "new.token"), "utf8").trim();
    assert.equal(await voters(), "s2,s3");
    assert.equal((await c1.api("PUT", "operator/invitation", stolenToken, {})).status, 403);
    const [cert, key] = authority.split(/(?=-----BEGIN )/);
    const forged = { ca: firstCa, cert, key, method: "POST" };
    assert.match(await overTls(s2, "server", "/rpc/1/ping", forged, "x"), /^496/);
    // It knows no server to ask first, so it joins the stolen one, and then tells the others about it.
    const kept = JSON.parse(fileOf(away, "agent-certificate.json"));
    writeFileSync(join(away.dataDir, "agent-certificate.json"), JSON.stringify({ ...kept, servers: [] }));
    away.start();
    await away.untilNodes(token, ["s2", "s3", "c1", "away"]);
    await s2.until(
      "nobody speaks of s1",
      async () => !(await s2.api("GET", "agent/members", token)).text.includes('"s1"'),
    );
    await getsNothing(s1, stolenToken);
    assert.equal(fileOf(s1, "agent-authority.pem"), authority);
    assert.deepEqual(await stop(), []);
  });

  await t.test("`doctor` says how to make other programs distrust the old authority", async () => {
    const findings = async (): Promise<string> => (await cli(c1, "doctor")).out;
    assert.ok((await findings()).includes(`proconsul authority show -out=${caFileOf(c1)}`));
    assert.equal((await cli(c1, "authority", "show", `-out=${caFileOf(c1)}`)).code, 0);
    assert.equal((await cli(c1, "reload")).code, 0);
    assert.doesNotMatch(await findings(), /authority|CA certificate/);
    const ca = readFileSync(caFileOf(c1), "utf8");
    assert.match(await overTls(s3, "https", "/v1/status/leader", { ca }), /^200/);
    assert.match(await overTls(s1, "https", "/v1/status/leader", { ca }), /certificate/);
  });

  await t.test("a new server joins, and a replacement goes on after a kill", async () => {
    const invitation = await s2.invite(token, "-server");
    // A late repeat leaves that invitation alone.
    assert.equal((await cli(s2, "authority", "replace", "-stolen=s1", "-new-token-file=new.token")).code, 0);
    await s4.setUp(invitation);
    await s2.until("three servers vote", async () => (await voters()) === "s2,s3,s4");
    await Promise.all([s4.kill(), away.kill()]);
    // A frozen agent holds the rotation up for as long as the test needs.
    c1.signal("SIGSTOP");
    const interrupted = cli(s2, "authority", "replace");
    await s3.until("it has started", () => JSON.parse(fileOf(s3, "rotation.json")).generation === 3);
    await s2.kill();
    c1.signal("SIGCONT");
    assert.equal((await interrupted).code, 1);
    s2.start();
    await s2.until("there is a leader", async () => (await s2.api("GET", "kv/app/a", token)).status === 200);
    assert.match((await cli(s2, "doctor")).out, /A lock-out has not finished[^]*proconsul authority replace/);
    assert.match((await cli(s3, "keyring", "-list")).err, /A lock-out has not finished/);
    assert.match((await cli(s3, "invite", "create")).err, /A lock-out has not finished/);
    await s3.until("it sees s2", async () =>
      /"s2".*?"Status":1/.test((await s3.api("GET", "agent/members", token)).text),
    );
    const { out, err } = await cli(s3, "authority", "replace");
    assert.match(out, /agents have the new agent CA/, err);
    for (const machine of [s4, away]) machine.start();
    const rest = [s2, s3, s4, c1, away];
    for (const machine of rest) {
      await machine.untilNodes(
        token,
        rest.map(({ name }) => name),
      );
      await machine.until("it has finished", () => JSON.parse(fileOf(machine, "rotation.json")).phase === 4);
      assert.equal(JSON.parse(fileOf(machine, "rotation.json")).generation, 3);
      assert.match(await overTls(machine, "https", "/v1/status/leader", { ca: firstCa }), /^200/);
    }
    assert.equal(fileOf(s4, "agent-authority.pem"), fileOf(s2, "agent-authority.pem"));
    // The server that was stolen earlier has run all this time.
    assert.equal(JSON.parse(fileOf(s1, "rotation.json")).generation, 1);
  });
});

test("a lock-out reaches a second datacenter, and certificates are still renewed", async (t) => {
  const [s1, far, thief, client] = await Promise.all(
    ["s1", "far", "thief", "c1"].map((name) => Machine.create(t, name, "bun")),
  );
  await s1.setUp();
  const { token } = s1;
  await s1.untilNodes(token, ["s1"]);
  await thief.setUp(await s1.invite(token));
  await far.setUp(await s1.invite(token, "-datacenter=dc2"));
  await s1.until("dc1 writes to dc2", async () => (await s1.api("PUT", "kv/a?dc=dc2", token, {})).status === 200);
  await client.setUp(await s1.invite(token, "-datacenter=dc2"));
  await client.untilNodes(token, ["c1", "far"]);
  await s1.untilNodes(token, ["s1", "thief"]);
  const { json, text } = await s1.api("PUT", "operator/lock-out", token, { Node: "thief" });
  assert.deepEqual([json?.Updated, json?.Missed], [3, []], text);
  assert.deepEqual(keysOf(client), keysOf(s1));
  assert.notDeepEqual(keysOf(client), keysOf(thief));
  assert.equal((await client.api("PUT", "kv/b?dc=dc1", token, {})).status, 200);

  await client.kill();
  const kept = JSON.parse(fileOf(client, "agent-certificate.json"));
  writeFileSync(join(client.dataDir, "agent-certificate.json"), JSON.stringify({ ...kept, notAfterMs: 0 }));
  client.start();
  await client.until("it renews", () => client.log.includes("renewed the agent's certificate"));
  await client.until("it writes", async () => (await client.api("PUT", "kv/c", token, {})).status === 200);

  await far.invite(token);
  const replaced = await s1.api("PUT", "operator/lock-out", token, { ReplaceAuthority: true });
  assert.deepEqual([replaced.json?.Updated, replaced.json?.Missed], [3, []], replaced.text);
  assert.equal(fileOf(far, "agent-authority.pem"), fileOf(s1, "agent-authority.pem"));
  assert.deepEqual((await far.api("GET", "operator/invitations", token)).json, []);
  assert.equal((await client.api("PUT", "kv/d?dc=dc1", token, {})).status, 200);

  // With only a node's token, which a stolen server would know.
  await thief.kill();
  const { acl } = JSON.parse(fileOf(thief, "init-settings.json"));
  acl.tokens.agent = (
    await s1.api("PUT", "acl/token", token, { NodeIdentities: [{ NodeName: "thief", Datacenter: "dc1" }] })
  ).json.SecretID;
  writeFileSync(join(thief.dataDir, "init-settings.json"), JSON.stringify({ encrypt: keysOf(thief)[0], acl }));
  const old = JSON.parse(fileOf(thief, "agent-certificate.json"));
  writeFileSync(join(thief.dataDir, "agent-certificate.json"), JSON.stringify({ ...old, notAfterMs: 0 }));
  thief.start();
  await thief.until("it is refused", () => thief.log.includes("a renewal needs the current gossip key"));

  // A server that was removed long ago knew the replication token. That is said until the token is gone.
  const words = ["authority", "replace", "-stolen=old", "-new-token-file=new.token", "-force"];
  for (const _run of ["first", "repeat"]) {
    const { code, out, err } = await s1.run(words, { env: { CONSUL_HTTP_TOKEN: token } });
    assert.deepEqual(
      [code, /can regain access.*\n.*Replication token of datacenter "dc2"/.test(out)],
      [2, true],
      out + err,
    );
  }
  const { out } = await s1.run(["doctor", "-token-file=new.token"]);
  assert.match(out, /CRITICAL certificates: A compromised server can regain access/);
});

test("after a lock-out, the gateway takes a proxy's certificate, but not the stolen one", async (t) => {
  const s1 = await Machine.create(t, "s1");
  const thief = await Machine.create(t, "thief");
  const secret = "gateway-0123456789";
  [s1.ports.gateway] = await freePorts(1);
  mkdirSync(s1.configDir);
  writeFileSync(
    join(s1.configDir, "gateway.hcl"),
    `gateway_token = "${secret}"\nports { gateway = ${s1.ports.gateway} }`,
  );
  await s1.setUp();
  await s1.untilNodes(s1.token, ["s1"]);
  await thief.setUp(await s1.invite(s1.token));
  await s1.untilNodes(s1.token, ["s1", "thief"]);
  const made = await s1.run([
    "tls",
    "cert",
    "create",
    "-client",
    `-ca=${caFileOf(s1)}`,
    `-key=${join(s1.dataDir, "agent-authority.pem")}`,
  ]);
  assert.equal(made.code, 0, made.err);
  const [cert, key] = ["", "-key"].map((end) => readFileSync(join(s1.dir, `dc1-client-consul-0${end}.pem`)));
  const stolen = JSON.parse(fileOf(thief, "agent-certificate.json"));
  const options = { method: "POST", ca: readFileSync(caFileOf(s1)), headers: { Authorization: `Bearer ${secret}` } };
  const status = async (port: string, pair: object) =>
    (await overTls(s1, port, PING_PATH, { ...options, ...pair }, "x")).slice(0, 3);
  const statuses = () =>
    Promise.all([status("gateway", { cert, key }), status("gateway", { cert: stolen.chain, key: stolen.key })]);
  assert.deepEqual(await statuses(), ["200", "200"]);
  assert.equal((await s1.run(["lock-out", "thief"], { env: { CONSUL_HTTP_TOKEN: s1.token } })).code, 0);
  assert.deepEqual([...(await statuses()), await status("server", { cert, key })], ["200", "496", "496"]);
});

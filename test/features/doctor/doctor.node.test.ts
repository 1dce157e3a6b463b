// `doctor` against agents in this process, with each threshold. remedies.slow.ts runs its remedies in real processes.
import assert from "node:assert/strict";
import { test, type TestContext } from "node:test";
import { cipher } from "../../../runtimes/node/cipher.ts";
import { type AgentConfig, buildConfig } from "../../../src/config/agent-config.ts";
import { exposureOf } from "../../../src/config/exposed-ports.ts";
import { type AgentFacts, type Facts, type Fault, Unknown } from "../../../src/doctor/facts.ts";
import { judge, type DoctorReport } from "../../../src/doctor/build-report.ts";
import { agentFile } from "../../../src/features/init/machine/write-init-hcl.ts";
import type { RunningAgent } from "../../../src/index.ts";
import type { AgentTls, CertificateExpiry, HostFacts } from "../../../src/platform.ts";
import { FakeIo, run, until } from "../../cli/fake-io.ts";
import { never } from "../../client/fake-agent.ts";
import { Cluster } from "../../server/cluster.ts";
import { startTestAgent, type TestAgentOptions, testConfig } from "../../support/agent.ts";
import { runCli } from "../../support/commands.ts";
import { BACKUP, KEY_A, MemoryObjects } from "../backup/support.ts";

const ROOT = "aaaaaaaa-0000-0000-0000-000000000000";
const ACLS = { acl: { enabled: true, default_policy: "deny", tokens: { initial_management: ROOT } } };
const START_MS = Date.UTC(2030, 0, 1);
const DAY_MS = 86_400_000;
const MIB = 1024 * 1024;

/** A machine whose numbers a test can change. */
class Machine implements HostFacts {
  readonly hostname = "test";
  files = 65_536;
  heapMib = { used: 100, limit: 1000 };
  disk = { size: 100, used: 10, available: 90, inodes: 100, inodesUsed: 1 };
  facts = () => ({});
  memory = () => ({ rss: 1, heapUsed: 1, heapTotal: 1 });
  openFilesMax = () => this.files;
  heap = () => ({ used: this.heapMib.used * MIB, limit: this.heapMib.limit * MIB });
  usage = async () => ({ uptimeSeconds: 1, memory: { total: 1, available: 1, free: 1 }, cores: [], disk: this.disk });
}

async function cli(running: RunningAgent, line: string, token = ROOT, more: object = {}) {
  const io = Object.assign(new FakeIo(line.replace(/^proconsul /, "").split(" ")), more);
  io.env.CONSUL_HTTP_TOKEN = token;
  Object.defineProperty(io, "fetch", {
    value: (url: string, init: RequestInit) => running.fetch(new Request(url, init), "127.0.0.1"),
  });
  return { code: await runCli(io), out: io.out, err: io.err };
}

const examine = async (running: RunningAgent, token = ROOT): Promise<DoctorReport> =>
  JSON.parse((await cli(running, "doctor -format=json", token)).out);
const checksOf = (rows: readonly { Check: string }[]): string[] => rows.map(({ Check }) => Check);

function finding(report: DoctorReport, check: string, problem: RegExp): DoctorReport["Findings"][number] {
  const found = report.Findings.find(({ Check }) => Check === check);
  assert.ok(found, `no finding of ${check} in ${JSON.stringify(report)}`);
  assert.match(found.Problem, problem);
  return found;
}

const passes = (report: DoctorReport, check: string): void =>
  assert.ok(report.Passed.includes(check), `${check} has not passed in ${JSON.stringify(report)}`);

async function single(t: TestContext, options: TestAgentOptions = {}) {
  const agent = await startTestAgent(options);
  t.after(() => agent.stop());
  await agent.advance(3000);
  return agent;
}

async function several(t: TestContext, size: number, options: Cluster["options"] = {}) {
  const cluster = await Cluster.start(size, { platformOf: () => ({ host: new Machine() }), ...options });
  t.after(() => cluster.stop());
  const leader = await cluster.untilLeader();
  await cluster.advance(4000);
  return { cluster, leader, report: () => cluster.run(examine(leader.running!)) };
}

async function factsOf(t: TestContext, agent: Partial<AgentFacts>, rest: Partial<Facts> = {}): Promise<Facts> {
  const own = (await (await single(t)).fetch("GET", "/v1/agent/doctor")).json();
  const unknown = new Unknown("not asked");
  return { agent: { ...own, ...agent }, group: unknown, members: unknown, backup: unknown, ...rest };
}

test("`doctor` reports exposed ports first, and finds none in the config that `init` writes", async (t) => {
  const flags = ["-dev", "-client=0.0.0.0", "-bind=10.0.0.1"];
  const { running } = await single(t, { flags });
  const report = await examine(running);
  assert.deepEqual(checksOf(report.Findings), ["ports", "failure-tolerance", "backup"]);
  assert.deepEqual(finding(report, "ports", /API listens on 0\.0\.0\.0.*act as a server/).Commands, ["proconsul init"]);
  const { code, out } = await cli(running, "doctor");
  assert.equal(code, 2);
  assert.match(out, /^CRITICAL ports: .*\n {2}In this datacenter, set acl .*\n {4}\$ proconsul init\n/);

  const mended = await single(t, { flags, settings: { ...ACLS, encrypt: KEY_A }, platform: { cipher } });
  passes(await examine(mended.running), "ports");
  const config = testConfig({ flags: ["-data-dir=/x", "-bind=10.0.0.1"] });
  const names = { datacenter: "dc1", primaryDatacenter: "dc1", domain: config.domain, caFile: "ca.pem" };
  const text = agentFile({ ...names, config, ports: {}, isServer: true, join: [], joinWan: [] });
  const built = buildConfig({ sources: [{ name: "init.hcl", format: "hcl", text }], flags: null, hostname: "h" });
  assert.deepEqual(exposureOf((built as { config: AgentConfig }).config, true), { API: [], Agents: [] });
});

test("`doctor` prints commands that fix a missing, deleted or underprivileged token", async (t) => {
  const { running, fetch } = await single(t, { settings: ACLS });
  const mend = async (check: string, problem: RegExp) => {
    const [create = "", set = ""] = finding(await examine(running), check, problem).Commands;
    const made = JSON.parse((await cli(running, `${create} -format=json`)).out);
    assert.equal((await cli(running, set.replace("<SecretID>", made.SecretID))).code, 0);
    passes(await examine(running), check);
    const facts = await fetch("GET", "/v1/agent/doctor", undefined, { "x-consul-token": ROOT });
    assert.ok(facts.status === 200 && !facts.text.includes(made.SecretID) && !facts.text.includes(ROOT));
    return made;
  };
  for (const kind of ["agent", "dns"]) {
    const { AccessorID } = await mend(`${kind}-token`, /is not set/);
    await cli(running, `acl token delete -accessor-id=${AccessorID}`);
    await mend(`${kind}-token`, /no longer resolves/);
    const weak = (await fetch("PUT", "/v1/acl/token", {}, { "x-consul-token": ROOT })).json();
    await cli(running, `acl set-agent-token ${kind} ${weak.SecretID}`);
    await mend(`${kind}-token`, /lacks rights/);
  }
});

test('`doctor` reports "could not check" for every check if the token has no permissions', async (t) => {
  const { running } = await single(t, { settings: ACLS });
  const { code, out } = await cli(running, "doctor", "");
  assert.equal(code, 1);
  assert.match(
    out,
    /COULD NOT CHECK ports, .*agent:read[^]*Set CONSUL_HTTP_TOKEN[^]*Findings: 0\. Could not check: \d+\. Passed: 0\./,
  );
  const unchecked = new Set(checksOf((await examine(running, "")).Unchecked));
  assert.ok(out.includes(`Could not check: ${unchecked.size}.`), out);
});

test("`doctor` reports a certificate that expires soon, unless it will be renewed automatically", async (t) => {
  let held: CertificateExpiry[] = [];
  const tls = { expiries: () => held } as unknown as AgentTls;
  const { running } = await single(t, { platform: { tls } });
  const after = (kind: "cert" | "ca", file: string, days: number): Promise<DoctorReport> => {
    held = [{ kind, file, expiresAtMs: START_MS + days * DAY_MS }];
    return examine(running);
  };
  assert.equal(finding(await after("cert", "a.pem", 29), "certificates", /a\.pem expires/).Severity, "warning");
  assert.equal(
    finding(await after("ca", "ca.pem", -1), "certificates", /CA certificate.* expired/).Severity,
    "critical",
  );
  passes(await after("cert", "a.pem", 31), "certificates");
  passes(await after("cert", "", 1), "certificates");
  finding(await after("cert", "", 0), "certificates", /not been renewed/);

  const managed = async (days: number): Promise<DoctorReport> => {
    const Certificates = [{ Kind: "cert" as const, File: "", ExpiresMs: days * DAY_MS }];
    return judge(await factsOf(t, { Managed: true, TimeMs: 0, Certificates }));
  };
  passes(await managed(14), "certificates");
  finding(await managed(9), "certificates", /not been renewed/);
});

test("`doctor` reports a low open-file limit, a full disk and a full heap, most severe first", async (t) => {
  const host = new Machine();
  const { running } = await single(t, { platform: { host }, config: { dataDir: "/var/my data" } });
  host.files = 1024;
  host.heapMib.used = 960;
  host.disk = { ...host.disk, used: 88, available: 7 };
  const report = await examine(running);
  assert.deepEqual(checksOf(report.Findings).slice(0, 2), ["heap", "disk"]);
  assert.match(finding(report, "disk", /92% of its space/).Commands.join(), /'\/var\/my data'/);
  const numberIn = (check: string, problem: RegExp): number =>
    Number(/\d+$/.exec(finding(report, check, problem).Commands.join())?.[0]);
  host.files = numberIn("open-files", /only 1024 files/);
  host.heapMib.limit = numberIn("heap", /96% of its 1000 MiB/);
  host.disk = { ...new Machine().disk, inodesUsed: 99 };
  finding(await examine(running), "disk", /99% of its inodes/);
  host.disk = new Machine().disk;
  for (const check of ["open-files", "heap", "disk"]) passes(await examine(running), check);
});

test("`doctor` reports an agent that fills its machine, though its heap has room", async (t) => {
  const use = { used: 1500 * MIB, limit: 2000 * MIB };
  const host = Object.assign(new Machine(), { resident: () => use });
  const { running } = await single(t, { platform: { host } });
  assert.equal(finding(await examine(running), "heap", /75% of the 2000 MiB of its machine/).Severity, "warning");
  for (use.limit of [4000 * MIB, Infinity]) passes(await examine(running), "heap");
  // As on Bun.
  use.limit = 1550 * MIB;
  host.heap = host.resident;
  const findings = (await examine(running)).Findings.filter(({ Check }) => Check === "heap");
  assert.deepEqual(
    findings.map(({ Severity }) => Severity),
    ["critical"],
  );
});

test("`doctor` reports an unverified or failing backup", async (t) => {
  const storage = new MemoryObjects();
  const agent = await single(t, {
    config: { backup: { ...BACKUP, verifies: false } },
    platform: { openArchive: async () => storage.place(() => START_MS) },
  });
  const { running } = agent;
  const [prove = ""] = finding(await examine(running), "backup", /No snapshot .* has passed a test restore/).Commands;
  const proved = await cli(running, prove, ROOT, { archive: async () => storage.access(), wall: () => START_MS });
  assert.equal(proved.code, 0, proved.err);
  for (let minutes = 0; minutes < 70 && !(await examine(running)).Passed.includes("backup"); minutes++)
    await agent.advance(60_000);
  passes(await examine(running), "backup");

  const backup = { ...(await agent.fetch("GET", "/v1/operator/backup")).json(), ProvenAgeMs: 3 * DAY_MS };
  finding(judge(await factsOf(t, {}, { backup })), "backup", /3 days old/);
  passes(judge(await factsOf(t, { SnapshotEveryMs: 7 * DAY_MS }, { backup })), "backup");

  storage.before = () => Promise.reject(new Error("no route to the bucket"));
  await agent.fetch("PUT", "/v1/kv/a", "1");
  await agent.advance(120_000);
  const [verify = ""] = finding(await examine(running), "backup", /failing: .*no route to the bucket/).Commands;
  storage.before = () => {};
  const verified = await cli(running, verify, ROOT, { archive: async () => storage.access(), wall: () => START_MS });
  assert.equal(verified.code, 0, verified.err);
  await agent.advance(120_000);
  passes(await examine(running), "backup");
});

test("`doctor` warns about failure tolerance and an even server count until a third server joins", async (t) => {
  const { cluster, report } = await several(t, 2);
  const before = await report();
  assert.match(finding(before, "failure-tolerance", /only 2/).Commands.join(), /-server .*-retry-join=10\.0\.0\.\d$/);
  finding(before, "server-count", /2 servers vote/);
  await cluster.join();
  await cluster.advance(16_000);
  const after = await report();
  assert.deepEqual([checksOf(after.Findings), after.Unchecked], [["backup"], []]);
});

test("`doctor` passes three servers with a backup, and reports a failed server or a lost leader", async (t) => {
  const storage = new MemoryObjects();
  const options = { config: { backup: BACKUP }, archiveOf: () => storage.place(() => START_MS) };
  const { cluster, leader, report } = await several(t, 3, options);
  await cluster.advance(6000);
  const well = { code: 0, out: `All is well: ${(await report()).Passed.length} checks passed.\n`, err: "" };
  assert.deepEqual(await cluster.run(cli(leader.running!, "doctor")), well);
  const [one, other] = cluster.nodes.filter((node) => node !== leader);
  await one!.crash();
  await cluster.advance(5000);
  const down = await report();
  assert.equal(finding(down, "failure-tolerance", new RegExp(`Not healthy: ${one!.name}`)).Severity, "critical");
  assert.deepEqual(checksOf(down.Unchecked), ["clocks"]);
  await one!.restart();
  await cluster.advance(5000);
  passes(await report(), "failure-tolerance");

  for (const node of [one!, other!]) await node.crash();
  await cluster.advance(5000);
  const alone = await report();
  const lost = finding(alone, "quorum", new RegExp(`No agent listens on .*${one!.name}`));
  assert.deepEqual(lost.Commands, ["systemctl start proconsul"]);
  assert.match(`${lost.Otherwise?.Remedy} ${lost.Otherwise?.Commands}`, /loses the writes.*raft recover -dry-run/);
  assert.deepEqual(
    [...new Set(checksOf(alone.Unchecked))],
    ["failure-tolerance", "routes", "outages", "backup", "clocks", "server-count"],
  );
});

test("`doctor` detects a wrong clock from a client agent, even if a server refuses calls as a result", async (t) => {
  const skews = new Map<string, number>();
  const { cluster, leader, report } = await several(t, 3, {
    config: { encrypt: KEY_A },
    cipherOf: () => cipher,
    platformOf: (node) => ({ wall: () => START_MS + node.cluster.nowMs + (skews.get(node.name) ?? 0) }),
  });
  const client = await cluster.join("client");
  await cluster.advance(1000);
  const { name } = cluster.servers.find((node) => node !== leader)!;
  skews.set(name, 5000);
  finding(
    await cluster.run(examine(client.running!)),
    "clocks",
    new RegExp(`clock of ${name} is 5 s ahead.* Keys with a TTL expire early or late`),
  );
  skews.set(name, -90_000);
  assert.equal(finding(await report(), "clocks", /clocks differ/).Severity, "critical");
  skews.set(name, 1000);
  passes(await report(), "clocks");
});

test("`doctor` does not blame the token at an agent that is cut off, which takes no made-up key", async (t) => {
  const { cluster } = await several(t, 1, { config: { acl: testConfig({ settings: ACLS }).acl } });
  const client = await cluster.join("client");
  await cluster.advance(1000);
  cluster.cut([client]);
  const { out } = await cluster.run(cli(client.running!, "doctor"));
  assert.match(out, /^CRITICAL quorum: .*cannot check the token/);
  assert.doesNotMatch(out, /lacks permission/);
  const guess = new Request("http://agent/v1/agent/doctor", { headers: { "X-Consul-Token": "doctor-key-00" } });
  assert.equal((await cluster.run(Promise.resolve(client.running!.fetch(guess, "127.0.0.1")))).status, 403);
});

test("`doctor` names one cause for refused certificates and for another program", async (t) => {
  const first = async (Managed: boolean, Fault: Fault, Detail: string) => {
    const Ports = [{ Kind: "server" as const, Address: "10.0.0.2:8300", Fault, Detail, OffsetMs: null }];
    const Reach = { Leader: null, Voters: 0, Servers: [{ Name: "s2", Voter: true, Ports }] };
    const Certificates = [{ Kind: "cert" as const, File: "", ExpiresMs: 0 }];
    const own = { Managed, Server: false, Reach, ...(Fault !== "foreign" && { Certificates }) };
    const { Findings } = judge(await factsOf(t, own));
    return Findings.map(({ Check, Problem, Commands }) => `${Check}: ${Problem} ${Commands}`).join("\n");
  };
  assert.match(await first(true, "expired", "CERT_HAS_EXPIRED"), /^clocks: .* timedatectl set-ntp true$/);
  assert.match(await first(false, "expired", "CERT_HAS_EXPIRED"), /^certificates: .* of s2 has expired.*$/);
  assert.match(await first(false, "authority", ""), /^certificates: .* does not trust the certificate of s2.*$/);
  assert.match(await first(true, "own-certificate", ""), /^certificates: .* refused by s2.*zz-agent-token\.hcl.*$/);
  assert.match(await first(false, "foreign", ""), /^peer-ports: Another program .*$/);
});

test("`doctor` does not mistake a slow reply for a wrong clock", async (t) => {
  const clock = { OffsetMs: 0, RoundTripMs: 0, Error: "" };
  const Clocks = [
    { ...clock, Node: "a" },
    { ...clock, Node: "b", OffsetMs: 2100, RoundTripMs: 2900 },
  ];
  assert.ok(checksOf(judge(await factsOf(t, { Clocks })).Unchecked).includes("clocks"));
});

test("`doctor` adapts its server count checks to a witness, an `init` setup and a Worker", async (t) => {
  const voters = (...names: string[]) => names.map((Name) => ({ Name, Address: "", Voter: true, Healthy: true }));
  const witnessed = { FailureTolerance: 1, Servers: voters("a", "b", "witness") };
  passes(judge(await factsOf(t, {}, { group: witnessed })), "server-count");
  const group = { FailureTolerance: 0, Servers: voters("a") };
  const { Commands } = finding(judge(await factsOf(t, { Managed: true }, { group })), "failure-tolerance", /only one/);
  assert.deepEqual(Commands, ["proconsul invite create -server -uses=2", "proconsul init -join=-"]);
  const growing = { ...group, Servers: [...voters("a"), { ...voters("b")[0]!, Voter: false }] };
  const { Remedy } = finding(judge(await factsOf(t, {}, { group: growing })), "failure-tolerance", /only one/);
  assert.match(Remedy, /without a vote so far: b\. /);
  const members = { alive: [], readReplicas: ["b"], isPartial: false };
  const withReplica = judge(await factsOf(t, {}, { group: growing, members }));
  assert.match(finding(withReplica, "failure-tolerance", /only one/).Remedy, /^Add 2 servers/);
  const worker = judge(await factsOf(t, { OnWorkers: true, Exposure: null }, { group }));
  assert.deepEqual(worker.Findings, []);
  assert.deepEqual(worker.Passed, ["certificates", "agent-token", "dns-token", "registrations", "clocks"]);
});

test("`doctor` does not send the owner of a Worker to files, reloads or servers", async (t) => {
  const Unsynced = [{ Kind: "service" as const, ID: "api", Reason: "its token no longer resolves" }];
  const backup = { To: "r2://bucket", Healthy: false, Reason: "no such bucket", KeyID: "" } as Facts["backup"];
  const remedies = async (agent: Partial<AgentFacts>) =>
    judge(await factsOf(t, { Unsynced, ...agent }, { backup }))
      .Findings.map(({ Remedy }) => Remedy)
      .join(" ");
  const ofWorker = await remedies({ OnWorkers: true, Exposure: null });
  assert.match(ofWorker, /in CONFIG and deploy.* the Worker can write/);
  assert.doesNotMatch(ofWorker, /file|reload|server/);
  const ofLeaf = await remedies({ OnWorkers: true });
  assert.match(ofLeaf, /in its file and reload.* the Worker can write/);
  assert.match(await remedies({}), /in its file and reload.* every server can write/);
});

test("each remedy with a command of Wrangler warns of environments, because the default is production", async (t) => {
  const agent = { OnWorkers: true, Exposure: null, WeakSecrets: ["PROCONSUL_TOKEN"] };
  const { Findings } = judge(await factsOf(t, agent, { backup: null }));
  const withWrangler = Findings.filter(({ Commands }) => Commands.some((command) => command.includes("wrangler")));
  assert.deepEqual(checksOf(withWrangler), ["worker-secrets", "backup"]);
  for (const { Remedy } of withWrangler) assert.match(Remedy, /add --env <name>/);
});

test("`doctor` reports mixed versions among live members, even if the agent lacks the doctor route", async () => {
  const ask = async (...members: [build: string, status: number][]) => {
    const listed = members.map(([build, Status], at) => ({ Name: `n${at}`, Status, Tags: { build } }));
    const { code, out } = await run("doctor -format=json", { "GET /v1/agent/members": listed });
    return { code, report: JSON.parse(out) as DoctorReport };
  };
  const mixed = await ask(["1.22.0:proconsul-0.2.0", 1], ["1.22.0:proconsul-0.1.0", 1]);
  finding(mixed.report, "versions", /0\.1\.0 \(n1\), 0\.2\.0 \(n0\)/);
  const { code, report } = await ask(["1.22.0:proconsul-0.2.0", 1], ["1.22.0:proconsul-0.1.0", 3]);
  assert.deepEqual([mixed.code, code, report.Findings, report.Passed], [2, 1, [], ["versions"]]);
  assert.match(report.Unchecked[0]!.Reason, /it may be Consul/);
});

test("`doctor` reports that Consul has no leader, without commands that Consul lacks", () => {
  const unknown = new Unknown("No cluster leader");
  const members = { alive: [{ name: "n", build: "1.7.3:8b4a3d95" }], isPartial: false };
  const report = judge({ agent: unknown, group: unknown, backup: unknown, members });
  assert.deepEqual(finding(report, "quorum", /no leader/).Commands, []);
});

test("`doctor` tells builds apart by version and commit, but not by an unknown commit", async () => {
  const problems = async (...builds: string[]) => {
    const listed = builds.map((version, at) => {
      return { Name: `n${at}`, Status: 1, Tags: { build: `1.22.0:proconsul-${version}` } };
    });
    const { out } = await run("doctor -format=json", { "GET /v1/agent/members": listed });
    return (JSON.parse(out) as DoctorReport).Findings.map(({ Problem }) => Problem).join();
  };
  assert.match(await problems("0.2.0", "0.3.0-dev+1a2b3c4d"), /0\.2\.0 \(n0\), 0\.3\.0-dev\+1a2b3c4d \(n1\)/);
  assert.match(await problems("0.3.0-dev+1a2b3c4d", "0.3.0-dev+5e6f7a8b"), /different versions/);
  assert.match(await problems("0.3.0", "0.3.0-dev"), /different versions/);
  assert.equal(await problems("0.3.0-dev", "0.3.0-dev+1a2b3c4d"), "");
});

test("`doctor` exits with 1 if it cannot reach a working agent or the flags are invalid", async () => {
  const refused = await run("doctor", () => Promise.reject(new TypeError("ECONNREFUSED")));
  assert.match(`${refused.code} ${refused.out}${refused.err}`, /^1 Error asking the agent: .*connection refused/);
  const io = new FakeIo(["doctor"], never);
  const ended = runCli(io);
  await until(() => io.agent.asked.length === 7);
  io.advance(20_000);
  assert.deepEqual([await ended, io.err], [1, "Error asking the agent: No answer in 20 s\n"]);
  for (const body of ["<html>", "{}", "[]"])
    assert.match((await run("doctor", () => ({ body }))).out, /Findings: 0\. Could not check: 17\./);
  for (const flag of ["-format=yaml", "-datacenter=dc2"]) {
    const { code, lines } = await run(`doctor ${flag}`);
    assert.deepEqual([code, lines], [1, []]);
  }
});

test("`doctor` does not tell a full client agent to store less data", async (t) => {
  const facts = await factsOf(t, { Server: false, Resident: { Used: 90 * MIB, Limit: 100 * MIB } });
  assert.match(judge(facts).Findings.find(({ Check }) => Check === "heap")!.Remedy, /checks and watches/);
});

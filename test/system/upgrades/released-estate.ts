// Starts what whole-datacenter.ts upgrades. All of it runs 0.8.0.
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdirSync, writeFileSync } from "node:fs";
import { type AddressInfo, connect } from "node:net";
import { join } from "node:path";
import { pipeline } from "node:stream";
import type { TestContext } from "node:test";
import { createServer } from "node:tls";
import { startEdge } from "../../features/invited-worker/edge.ts";
import { inviteEdge } from "../../features/invited-worker/linked.ts";
import { Machine } from "../../features/init/machines.ts";
import { temporaryDir } from "../../support/eventually.ts";
import { runtimeCommand } from "../../support/process.ts";
import { type TestAuthority, testAuthority } from "../../support/test-authority.ts";
import { releasedWorker } from "./released-worker.ts";
import { releasedTool } from "./released.ts";

/** How it is set up. By hand, it has only TLS and a gossip key, and no Worker of its own. */
export interface Making {
  readonly by: "init" | "hand";
  /** Every server has `max_format_version = 5`. */
  readonly isHeld: boolean;
}
export type Side = Pick<Machine, "api" | "until">;
export type Estate = Awaited<ReturnType<typeof startEstate>>;

const KEY = "AAECAwQFBgcICQoLDA0ODxAREhMUFRYXGBkaGxwdHh8=";
const COMMON = { ports: { grpc_tls: -1 }, retry_interval: "1s" };
const SERVER = {
  autopilot: { server_stabilization_time: "1s" },
  // So that a server starts from both a snapshot and a log.
  raft_snapshot_threshold: 100,
  raft_snapshot_interval: "2s",
};

// Each running agent has one.
process.setMaxListeners(50);

export async function startEstate(t: TestContext, { by, isHeld }: Making) {
  const witness = await startEdge(t, { WITNESS_FOR: "dc1" }, releasedWorker());
  const dir = temporaryDir();
  t.after(dir.remove);
  const authority = await testAuthority(dir.path);
  const address = await startHttpsFront(t, authority, witness.port);
  const edge = by === "hand" ? null : await startEdge(t, {}, releasedWorker());
  const [s1, s2, replica, c1, c2, b1] = await Promise.all(
    ["s1", "s2", "replica", "c1", "c2", "b1"].map((name) => Machine.create(t, name)),
  );
  const machines = { s1, s2, replica, c1, c2, b1 };
  for (const machine of Object.values(machines)) {
    machine.command = [...runtimeCommand("node"), releasedTool()];
    machine.wrapper = ["env", `NODE_EXTRA_CA_CERTS=${authority.file}`];
  }
  const start = (machine: Machine): void => {
    const isServer = machine !== c1 && machine !== c2;
    const settings = {
      ...COMMON,
      ...(isServer && SERVER),
      ...(isServer && isHeld && { max_format_version: 5 }),
      ...(isServer && machine !== b1 && { witness: { address, token: witness.secret } }),
    };
    writeFileSync(join(machine.configDir, "more.json"), JSON.stringify(settings));
    machine.start();
  };
  const token = await (by === "hand" ? setUpByHand(authority, machines, start) : setUpByInit(machines, start));

  /** Repeats a request until it succeeds. */
  const ask = async (side: Side, line: string) => {
    const [method, path] = line.split(" ");
    let reply!: Awaited<ReturnType<Side["api"]>>;
    await side.until(line, async () => (reply = await side.api(method, path, token)).status === 200);
    return reply.json;
  };
  const untilWhole = (): Promise<void> =>
    s1.until("both servers and the witness vote, and the read replica is healthy", async () => {
      const { FailureTolerance, Servers } = await ask(s1, "GET operator/autopilot/health");
      return FailureTolerance === 1 && Servers.filter(({ Healthy }) => Healthy).length === 4;
    });
  await s1.untilNodes(token, ["s1", "s2", "replica", "c1", "c2"]);
  await untilWhole();
  if (edge !== null) await inviteEdge(s1, edge);
  return { ...machines, witness, edge, token, ask, untilWhole };
}

/** Secured servers call their witness only over TLS. Returns the URL. */
async function startHttpsFront(t: TestContext, authority: TestAuthority, port: number): Promise<string> {
  const { cert, key } = await authority.issue("witness.test");
  const front = createServer({ cert, key }, (socket) => pipeline(socket, connect(port, "127.0.0.1"), socket, () => {}));
  await once(front.listen(0, "127.0.0.1"), "listening");
  t.after(() => void front.close());
  return `https://127.0.0.1:${(front.address() as AddressInfo).port}`;
}

type Machines = Record<"s1" | "s2" | "replica" | "c1" | "c2" | "b1", Machine>;

/** Returns the management token. */
async function setUpByInit({ s1, s2, replica, c1, c2, b1 }: Machines, start: (machine: Machine) => void) {
  const init = async (machine: Machine, invitation?: string, ...flags: string[]): Promise<void> => {
    const { code, err } = await machine.init(invitation, ...flags);
    assert.equal(code, 0, err);
    start(machine);
  };
  await init(s1);
  const { token } = s1;
  await s1.untilNodes(token, ["s1"]);
  const forServers = await s1.invite(token, "-server", "-uses=2");
  const forClients = await s1.invite(token, "-uses=2");
  const forSecondary = await s1.invite(token, "-server", "-datacenter=dc2");
  await Promise.all([
    init(s2, forServers),
    init(replica, forServers, "-read-replica"),
    init(c1, forClients),
    init(c2, forClients),
    init(b1, forSecondary),
  ]);
  return token;
}

/** There are no ACLs, so it returns no token. */
async function setUpByHand(
  authority: TestAuthority,
  machines: Machines,
  start: (machine: Machine) => void,
): Promise<string> {
  const { s1, s2, b1 } = machines;
  const at = (port: string, ...servers: Machine[]) => servers.map(({ host, ports }) => `${host}:${ports[port]}`);
  const server = { server: true, primary_datacenter: "dc1", retry_join_wan: at("serf-wan", s1, s2, b1) };
  const roles = {
    s1: { ...server, bootstrap_expect: 2 },
    s2: { ...server, bootstrap_expect: 2 },
    replica: { ...server, read_replica: true },
    b1: { ...server, bootstrap_expect: 1, datacenter: "dc2", retry_join: [] },
  };
  for (const machine of Object.values(machines)) {
    const { name, ports, host, dataDir, configDir } = machine;
    const { files } = await authority.issue(`${name in roles ? "server" : "client"}.dc${name === "b1" ? 2 : 1}.consul`);
    const settings = {
      node_name: name,
      bind_addr: host,
      data_dir: dataDir,
      ports: Object.fromEntries(Object.entries(ports).map(([port, number]) => [port.replace("-", "_"), number])),
      encrypt: KEY,
      connect: { enabled: true },
      tls: { defaults: { ...files, verify_incoming: true, verify_server_hostname: true } },
      retry_join: at("serf-lan", s1, s2),
      ...roles[name],
    };
    mkdirSync(configDir);
    writeFileSync(join(configDir, "agent.json"), JSON.stringify(settings));
    start(machine);
  }
  return "";
}

// Starts and stops a local group of three durable servers that all run the same command, and perhaps a read replica.
import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { agentPorts, portFlags, type Ports, Subprocess, untilReady } from "../../test/support/subprocess.ts";
import type { Place } from "../../test/system/clusters/group.ts";
import { processorMs } from "../agent/load.ts";
import { commandOf, MEASURED } from "../measured.ts";
import { profileFlags } from "../profile-flags.ts";

const SIZE = 3;
const SETTLE_MS_MAX = 60_000;
const KEYS = 100;

/** How a group differs from the usual one. */
export interface GroupOptions {
  /** The folder for V8 profiles. */
  profiles?: string | undefined;
  hasReplica?: boolean;
  /** A network namespace for each server. Without them, all are on loopback. */
  places?: readonly Place[];
  /** `performance.raft_multiplier`. The default is 1, which Consul advises for production. */
  multiplier?: number;
}

/** One server. */
export class Member extends Subprocess {
  readonly base: string;
  readonly serverPort: number;

  constructor(address: string, ports: Ports) {
    super();
    this.base = `http://${address}:${ports.http}`;
    this.serverPort = ports.server;
  }

  /** CPU time used so far by all threads. */
  get cpuMs(): number {
    return processorMs(this.pid);
  }

  async get(path: string): Promise<unknown> {
    return (await fetch(this.base + path, { signal: AbortSignal.timeout(2000) })).json();
  }

  /** True when the write was acknowledged. */
  async put(path: string, body: string): Promise<boolean> {
    const answer = await fetch(this.base + path, { method: "PUT", body, signal: AbortSignal.timeout(5000) });
    return (await answer.text()).trim() === "true";
  }
}

export class Group {
  readonly servers: readonly Member[];
  readonly leader: Member;
  /** One of the followers. */
  readonly follower: Member;
  readonly replica: Member | undefined;
  readonly startMs: number;
  isStopped = false;
  readonly #folder: string;
  readonly #isProfiled: boolean;

  private constructor(servers: readonly Member[], leader: Member, startMs: number, folder: string, profiled: boolean) {
    this.servers = servers;
    this.leader = leader;
    this.follower = servers.find((server) => server !== leader) as Member;
    this.replica = servers[SIZE];
    this.startMs = startMs;
    this.#folder = folder;
    this.#isProfiled = profiled;
  }

  /** @param command null runs this version on the runtime `side`. */
  static async start(side: string, command: string | null, options: GroupOptions = {}): Promise<Group> {
    const { profiles, hasReplica = false, places = [], multiplier = 1 } = options;
    const addressOf = (at: number): string => places[at]?.address ?? "127.0.0.1";
    const folder = mkdtempSync(join(tmpdir(), "bench-cluster-"));
    const start = commandOf(side, command);
    const isProfiled = profiles !== undefined && (start[0] as string).endsWith("node");
    const ports = await Array.fromAsync({ length: SIZE + Number(hasReplica) }, agentPorts);
    const started = performance.now();
    const servers = ports.map((own, at) => {
      const home = join(folder, String(at));
      mkdirSync(home);
      const config = join(home, "agent.json");
      writeFileSync(
        config,
        JSON.stringify({
          log_level: "warn",
          performance: { raft_multiplier: multiplier },
          limits: { http_max_conns_per_client: 4000 },
          disable_update_check: true,
          // Consul would open the same port in every server.
          ports: { grpc_tls: -1 },
        }),
      );
      const profile = isProfiled ? profileFlags(profiles, `${side}-${at}`) : [];
      const words = [
        "agent",
        "-server",
        at < SIZE ? `-bootstrap-expect=${SIZE}` : "-read-replica",
        `-node=s${at}`,
        `-data-dir=${join(home, "data")}`,
        ...["bind", "advertise", "client"].map((flag) => `-${flag}=${addressOf(at)}`),
        ...portFlags({ ...own, grpc: -1 }),
        `-config-file=${config}`,
        ...ports.flatMap((others, other) =>
          other === at ? [] : `-retry-join=${addressOf(other)}:${others["serf-lan"]}`,
        ),
        "-retry-interval=1s",
      ];
      const program = [...(places[at]?.enter ?? []), ...start.toSpliced(1, 0, ...profile)];
      return new Member(addressOf(at), own).spawn([...program, ...words], MEASURED);
    });
    try {
      const leader = await settled(servers);
      const startMs = performance.now() - started;
      for (let key = 0; key < KEYS; key++) await leader.put(`/v1/kv/bench/${key}`, "v".repeat(200));
      return new Group(servers, leader, startMs, folder, isProfiled);
    } catch (error) {
      for (const server of servers) await server.end("SIGKILL");
      throw error;
    }
  }

  /**
   * @param lose takes the leader away, by default with `kill -9`
   * @returns milliseconds until another server acknowledges a write.
   */
  async failover(lose: () => unknown = () => this.leader.end()): Promise<number> {
    const killed = lose();
    const started = performance.now();
    const others = this.servers.filter((server) => server !== this.leader);
    await Promise.race(others.map((server) => written(server, this)));
    const ms = performance.now() - started;
    await killed;
    return ms;
  }

  async stop(): Promise<void> {
    this.isStopped = true;
    // A process writes its profile only if it exits cleanly.
    for (const server of this.servers) await server.end(this.#isProfiled ? "SIGINT" : "SIGKILL");
    rmSync(this.#folder, { recursive: true, force: true });
  }
}

/** Writes until a write is acknowledged. */
function written(server: Member, group: Group): Promise<unknown> {
  const isDone = async (): Promise<boolean> => group.isStopped || (await server.put("/v1/kv/failover", "1"));
  return untilReady([], "a write after the leader was lost", isDone, { limitMs: SETTLE_MS_MAX, pauseMs: 5 });
}

/** Waits until all servers agree on a leader that accepts writes, and returns it. */
function settled(servers: readonly Member[]): Promise<Member> {
  const stableLeader = async (): Promise<Member | false> => {
    const named = new Set(await Promise.all(servers.map((server) => server.get("/v1/status/leader"))));
    const [address] = named as Set<string>;
    const leader = servers.find((server) => address?.endsWith(`:${server.serverPort}`));
    return named.size === 1 && leader !== undefined && (await leader.put("/v1/kv/ready", "1")) && leader;
  };
  return untilReady(servers, "a stable leader", stableLeader, { limitMs: SETTLE_MS_MAX, pauseMs: 100 });
}

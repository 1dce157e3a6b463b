// Three servers from `init` with default timings, each on a machine of a virtual network.
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { promisify } from "node:util";
import { createClient } from "../../src/client/index.ts";
import { Machine } from "../../test/features/init/machines.ts";
import type { Place } from "../../test/system/clusters/group.ts";
import { Network } from "../../test/system/clusters/network.ts";
import type { Store } from "./load.ts";
import { logs } from "./programs.ts";

const PORTS = { http: 8500, https: 8501, dns: 8600, server: 8300, "serf-lan": 8301, "serf-wan": 8302 };
/** The namespace ends all processes. */
const CONTEXT = { after() {} } as unknown as TestContext;

const untilReady = (server: Machine): Promise<void> =>
  server.until(`${server.name} is ready`, async () => (await server.api("GET", "status/ready", "")).status === 200);

export class Servers {
  readonly #network = Network.make(3);
  readonly #machines: Machine[] = [];
  readonly places: readonly Place[] = this.#network.places;
  readonly hosts: readonly string[] = this.places.map(({ address }) => address);

  static async start(tool: string): Promise<Servers> {
    const servers = new Servers();
    const first = await servers.#add(tool);
    await first.untilNodes(first.token, [first.name]);
    const invitation = await first.invite(first.token, "-server", "-uses=2");
    await servers.#add(tool, invitation);
    await servers.#add(tool, invitation);
    await first.until("all vote", async () => (await first.api("GET", "status/peers", "")).json?.length === 3);
    return servers;
  }

  get token(): string {
    return this.#machines[0]!.token;
  }

  get caFile(): string {
    return join(this.#machines[0]!.configDir, "tls/agent-ca.pem");
  }

  async leader(): Promise<number> {
    const { json } = await this.#machines[0]!.api("GET", "status/leader", "");
    return this.hosts.indexOf(json.split(":")[0]);
  }

  kill(at: number): Promise<void> {
    return this.#machines[at]!.kill();
  }

  /** Its kernel still accepts connections and data. */
  freeze(at: number): void {
    process.kill(this.#machines[at]!.pid, "SIGSTOP");
  }

  async restart(at: number): Promise<void> {
    const server = this.#machines[at]!;
    await server.stop();
    const { log } = server;
    logs.set(server.name, () => log + server.log);
    server.start();
    await untilReady(server);
  }

  /** Nothing enters or leaves the machine. Fixed neighbours keep a failed ARP from telling the senders. */
  async dropPackets(at: number): Promise<void> {
    const { address, enter } = this.places[at]!;
    const script = `set -- $(ip neigh show ${address})
      ip neigh replace $1 dev $3 lladdr $5 nud permanent
      peer=$(${enter.join(" ")} cat /sys/class/net/eth0/iflink)
      ip link set $(ip -o link | sed -n "s/^$peer: \\([^@]*\\).*/\\1/p") nomaster`;
    await promisify(execFile)("sh", ["-ec", script]);
  }

  async #add(tool: string, invitation?: string): Promise<Machine> {
    const { address, enter } = this.places[this.#machines.length]!;
    const server = await Machine.create(CONTEXT, `s${this.#machines.length + 1}`);
    Object.assign(server, {
      host: address,
      wrapper: ["setsid", ...enter],
      ports: PORTS,
      command: [process.execPath, tool],
    });
    this.#machines.push(server);
    logs.set(server.name, () => server.log);
    const { code, err } = await server.init(invitation);
    assert.equal(code, 0, err);
    // All apps and load balancers have the same address.
    writeFileSync(join(server.configDir, "limits.hcl"), "limits { http_max_conns_per_client = 2000 }");
    server.start();
    await untilReady(server);
    return server;
  }
}

export function storeAt(address: string, token: string): Store {
  const { kv } = createClient({ address, token });
  return {
    count: async (key) => Number(new TextDecoder().decode((await kv.get(key)).value!.Value!)),
    holder: async (key) => (await kv.get(key)).value?.Session,
  };
}

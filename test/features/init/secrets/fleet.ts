// Machines that start from a secret. They share their ports, as containers do, and each has a loopback address.
import assert from "node:assert/strict";
import { readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import type { TestContext } from "node:test";
import type { RuntimeName } from "../../../support/process.ts";
import { Machine, type Ran } from "../machines.ts";

export class Fleet {
  readonly #t: TestContext;
  readonly #desk: Machine;
  readonly #net = `127.${1 + (process.pid % 250)}.${1 + Math.floor(Math.random() * 250)}`;
  #hosts = 0;
  /** The folder of the first secrets. */
  readonly secrets: string;
  /** The entries of `-retry-join`: the first three machines, unless a test changes them. */
  join: string[] = [1, 2, 3].map((at) => `${this.#net}.${at}`);

  private constructor(t: TestContext, desk: Machine) {
    this.#t = t;
    this.#desk = desk;
    this.secrets = join(desk.dir, "secrets");
  }

  static async create(t: TestContext): Promise<Fleet> {
    const fleet = new Fleet(t, await Machine.create(t, "desk"));
    await fleet.makeSecrets("secrets");
    return fleet;
  }

  async makeSecrets(name: string, ...flags: string[]): Promise<string> {
    const { code, err } = await this.#desk.run(["secrets", "create", ...flags, name]);
    assert.equal(code, 0, err);
    return join(this.#desk.dir, name);
  }

  get token(): string {
    return readFileSync(join(this.secrets, "management.token"), "utf8").trim();
  }

  async machine(name: string, runtime: RuntimeName = "node"): Promise<Machine> {
    const machine = await Machine.create(this.#t, name, runtime);
    machine.ports = this.#desk.ports;
    this.move(machine);
    return machine;
  }

  move(machine: Machine): void {
    machine.host = `${this.#net}.${++this.#hosts}`;
  }

  words(machine: Machine): string[] {
    const joins = this.join.map((host) => `-retry-join=${host}:${machine.ports["serf-lan"]}`);
    return [...machine.flags, `-client=${machine.host}`, ...joins];
  }

  startServer(machine: Machine, secrets: string = this.secrets, more: string[] = []): void {
    const words = [...this.words(machine), "-server", "-bootstrap-expect=3", ...more];
    machine.start(words, { PROCONSUL_SECRET_FILE: join(secrets, "server.env") });
  }

  startClient(machine: Machine, secrets: string = this.secrets, more: string[] = []): void {
    machine.start([...this.words(machine), ...more], {
      PROCONSUL_SECRET: readFileSync(join(secrets, "client.env"), "utf8").trim().split("=")[1]!,
    });
  }

  /** Three servers that have formed a datacenter. */
  async formed(runtimes: readonly RuntimeName[] = ["node", "node", "node"]): Promise<[Machine, Machine, Machine]> {
    const servers: Machine[] = [];
    for (const [at, runtime] of runtimes.entries()) servers.push(await this.machine(`s${at + 1}`, runtime));
    for (const server of servers) this.startServer(server);
    await this.untilVoters(servers[0]!, servers);
    return servers as [Machine, Machine, Machine];
  }

  /** Waits until exactly these servers vote, and each has its tokens. */
  async untilVoters(asked: Machine, servers: readonly Machine[], token: string = this.token): Promise<void> {
    const wanted = servers.map(({ host, ports }) => `${host}:${ports.server} true`).toSorted();
    await asked.until(`the voters are ${wanted.join()}`, async () => {
      const { json } = await asked.api("GET", "operator/raft/configuration", token);
      const found = json?.Servers.map(({ Address, Voter }: Record<string, string>) => `${Address} ${Voter}`);
      return found?.toSorted().join() === wanted.join();
    });
    for (const server of servers) await server.until("its tokens work", () => hasOwnTokens(server));
  }

  run(at: Machine, line: string, token: string = this.token): Promise<Ran> {
    return at.run(line.split(" "), { env: { CONSUL_HTTP_TOKEN: token } });
  }
}

export async function hasOwnTokens(machine: Machine): Promise<boolean> {
  const { tokens } = JSON.parse(readFileSync(join(machine.dataDir, "init-settings.json"), "utf8")).acl;
  const replies = await Promise.all(
    [tokens.agent, tokens.dns].map((each) => machine.api("GET", "acl/token/self", each)),
  );
  return replies.every(({ status }) => status === 200);
}

export async function wipe(machine: Machine): Promise<void> {
  await machine.kill();
  rmSync(machine.dataDir, { recursive: true });
}

export const untilLogged = (machine: Machine, pattern: RegExp): Promise<void> =>
  machine.until(`${machine.name} logs ${pattern}`, () => pattern.test(machine.log));

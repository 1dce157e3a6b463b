// A secured datacenter of agents with limits, and the record of what goes wrong in it.
import { mkdirSync, openSync, writeSync } from "node:fs";
import { join } from "node:path";
import { agentPorts } from "../../test/support/subprocess.ts";
import { commonFlags, folder, secure, until } from "../ordinary/datacenter.ts";
import { Container } from "./container.ts";
import type { Figures, Order, Settings } from "./settings.ts";

/** Brings back the defaults that the ordinary benchmark changes. */
const DEFAULT_FLAGS = ["-log-level=info", "-hcl=limits { http_max_conns_per_client = 200 }"];
const KILLED = 137;
const POLL_MS = 300;

/** Like `until`, with pauses that a small machine can afford. */
export const retried = <T>(what: string, look: () => Promise<T>): Promise<NonNullable<T>> => until(what, look, POLL_MS);

export class SmallDatacenter {
  readonly settings: Settings;
  readonly servers: Container[] = [];
  readonly clients: Container[] = [];
  readonly #command: readonly string[];
  readonly #logs: string;
  readonly #eventsFile: number;
  readonly #events: { atMs: number; row: string }[] = [];

  constructor({ command, settings, logs = folder }: Order) {
    this.settings = settings;
    this.#command = command;
    this.#logs = logs;
    mkdirSync(logs, { recursive: true });
    this.#eventsFile = openSync(join(logs, "events.log"), "w");
    secure(command);
  }

  get all(): Container[] {
    return [...this.servers, ...this.clients];
  }

  /** The agents that applications use. */
  get users(): Container[] {
    return this.clients.length > 0 ? this.clients : this.servers;
  }

  get deaths(): number {
    return this.count("kills", 0) + this.count("crashes", 0);
  }

  /** Starts the agents, and leaves them boosted. */
  async form(): Promise<void> {
    const { servers, clients } = this.settings;
    for (let n = 0; n < servers; n++) await this.add("server", `-bootstrap-expect=${servers}`);
    for (let n = 0; n < clients; n++) await this.add("client");
    this.boost(true);
    for (const each of this.all) {
      await retried(`first write at ${each.name}`, () => each.ask("PUT", "kv/ready", 1));
      await retried(`node ${each.name}`, async () => (await each.ask<unknown[]>("GET", `health/node/${each.name}`))[0]);
    }
  }

  async add(role: "server" | "client", ...flags: string[]): Promise<Container> {
    const peers = role === "server" ? this.servers : this.clients;
    const name = `${role}-${peers.length}`;
    const ports = await agentPorts();
    const joins = this.servers.map((each) => `-retry-join=127.0.0.1:${each.ports["serf-lan"]}`);
    const own = [`-server=${role === "server"}`, `-node=${name}`, `-data-dir=${join(folder, name)}`, ...flags];
    const container = new Container({
      name,
      command: [
        ...this.#command,
        "agent",
        ...own,
        ...joins,
        "-retry-interval=2s",
        ...commonFlags(ports),
        ...DEFAULT_FLAGS,
      ],
      ports,
      millicores: this.settings.cpu,
      mib: this.settings[role],
      logs: this.#logs,
      died: (code) => this.note(code === KILLED ? "kills" : "crashes", `${name} ended with ${code}`),
    });
    peers.push(container);
    return container;
  }

  boost(isBoosted: boolean): void {
    for (const each of this.all) each.isBoosted = isBoosted;
  }

  leader(): Promise<Container> {
    return retried("leader", async () => {
      const address = await this.servers[0]!.ask<string>("GET", "status/leader");
      return this.servers.find(({ ports }) => address.endsWith(`:${ports.server}`));
    });
  }

  /** The agent that gets an overload or a burst. */
  async target(): Promise<Container> {
    return this.settings.at === "server" ? await this.leader() : this.users[0]!;
  }

  /** Logs an event, and returns its time. */
  note(row: string, detail: string): number {
    const atMs = performance.now();
    this.#events.push({ atMs, row });
    writeSync(this.#eventsFile, `${new Date().toISOString()} ${row}: ${detail}\n`);
    return atMs;
  }

  count(row: string, fromMs: number): number {
    return this.#events.filter((each) => each.row === row && each.atMs >= fromMs).length;
  }

  /** The CPU time of the worst agent of each role, and the highest peak in each of `parts` equal spans. */
  use(fromMs: number, parts = 1): Figures {
    const toMs = performance.now();
    const partMs = (toMs - fromMs) / parts;
    const figures: Figures = {};
    for (const [role, agents] of Object.entries({ server: this.servers, client: this.clients })) {
      if (agents.length === 0) continue;
      const peakFrom = (atMs: number): number =>
        Math.max(...agents.map((each) => each.use(atMs, atMs + partMs).peakMiB));
      figures[`${role}: millicores`] = Math.max(...agents.map((each) => each.use(fromMs, toMs).millicores));
      figures[`${role}: peak MiB`] = Array.from({ length: parts }, (_, n) =>
        peakFrom(fromMs + n * partMs).toFixed(0),
      ).join(" → ");
    }
    return figures;
  }
}

// An agent process whose configuration file, and version, a test can change between restarts and reloads.
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { eventually, type RuntimeName } from "../../../support/process.ts";
import { LOOPBACK, ServerProcess } from "../../../system/clusters/group.ts";
import { freePorts } from "../../../support/ports.ts";

const PORTS = ["http", "server", "serf_lan", "serf_wan", "https", "dns_tls", "gateway"] as const;
type Ports = Record<(typeof PORTS)[number], number>;

export class ConfiguredAgent extends ServerProcess {
  readonly ports: Ports;
  readonly #file: string;
  #settings: Record<string, unknown>;

  static async create(dir: string, name: string, runtime: RuntimeName): Promise<ConfiguredAgent> {
    const free = await freePorts(PORTS.length);
    return new ConfiguredAgent(
      dir,
      name,
      runtime,
      Object.fromEntries(PORTS.map((key, at) => [key, free[at]])) as Ports,
    );
  }

  constructor(dir: string, name: string, runtime: RuntimeName, ports: Ports) {
    const { http, server, serf_lan, serf_wan } = ports;
    const file = join(dir, `${name}.json`);
    const words = `agent -dns-port=-1 -http-port=${http} -server-port=${server} -serf-lan-port=${serf_lan} -serf-wan-port=${serf_wan}`;
    super(
      name,
      runtime,
      LOOPBACK,
      { http, server, serf: serf_lan },
      [...words.split(" "), `-config-file=${file}`],
      null,
    );
    this.ports = ports;
    this.#file = file;
    this.#settings = {
      node_name: name,
      bind_addr: "127.0.0.1",
      data_dir: join(dir, name),
      retry_interval: "1s",
      retry_interval_wan: "1s",
    };
  }

  /** Replaces these top-level keys in the file. */
  configure(settings: object): this {
    this.#settings = { ...this.#settings, ...settings };
    writeFileSync(this.#file, JSON.stringify(this.#settings));
    return this;
  }

  async reload(): Promise<void> {
    assert.deepEqual(await this.send("PUT", "/v1/agent/reload"), { status: 200, text: "" });
  }

  /** Waits until a GET succeeds with a body that matches. */
  async answers(path: string, body: RegExp = /./): Promise<void> {
    const succeeds = () =>
      this.send("GET", path).then(
        ({ status, text }) => status === 200 && body.test(text),
        () => false,
      );
    await eventually(`${this.name} to answer ${path}`, succeeds).catch((error: Error) =>
      assert.fail(`${error.message}\n${this.log}`),
    );
  }
}

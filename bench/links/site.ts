// The secured agents of one trial, each in its own network namespace without a way out, and the links between them.
import { execFile } from "node:child_process";
import { randomBytes, randomUUID } from "node:crypto";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { promisify } from "node:util";
import { USER_ENVIRONMENT } from "../../test/support/environment.ts";
import { Subprocess, untilReady } from "../../test/support/subprocess.ts";
import type { Place } from "../../test/system/clusters/group.ts";
import { Network } from "../../test/system/clusters/network.ts";
import { Links } from "../../test/system/slow-links/links.ts";

const PLACES = 5;
const WAIT_MS_MAX = 240_000;
const TOKEN = randomUUID();
const KEY = randomBytes(32).toString("base64");
const ENV = { ...USER_ENVIRONMENT, CONSUL_HTTP_TOKEN: TOKEN };

/** Repeats `holds` until it returns something true. */
export const until = <T>(what: string, holds: () => Promise<T>): Promise<T> =>
  untilReady([], what, holds, { limitMs: WAIT_MS_MAX, pauseMs: 200 });

/** One agent. The benchmark reaches it over a perfect link. */
export class Agent {
  readonly host: string;
  readonly place: Place;

  constructor(place: Place) {
    this.host = place.address;
    this.place = place;
  }

  async ask<T>(method: string, path: string, body?: string | Uint8Array<ArrayBuffer>): Promise<T> {
    const reply = await fetch(`http://${this.host}:8500/v1/${path}`, {
      method,
      headers: { "X-Consul-Token": TOKEN },
      signal: AbortSignal.timeout(WAIT_MS_MAX),
      ...(body === undefined ? {} : { body }),
    });
    if (!reply.ok) throw new Error(`${path}: ${reply.status} ${await reply.text()}`);
    return (await reply.json()) as T;
  }
}

export class Site {
  readonly links: Links;
  readonly dir: string = mkdtempSync(join(tmpdir(), "bench-links-"));
  readonly #command: readonly string[];
  readonly #network: Network;
  readonly #children: Subprocess[] = [];

  static async open(command: readonly string[]): Promise<Site> {
    const network = Network.make(PLACES);
    const site = new Site(command, network, await Links.start(network.places));
    for (const words of ["ca create", "cert create -server", "cert create -server -dc=dc2"])
      await site.run(new Agent(network.places[0]!), `tls ${words}`);
    return site;
  }

  constructor(command: readonly string[], network: Network, links: Links) {
    this.#command = command;
    this.#network = network;
    this.links = links;
  }

  /** Types a command on an agent's machine. */
  async run({ place, host }: Agent, line: string): Promise<void> {
    const [program, ...words] = [...place.enter, ...this.#command, ...line.split(" ")];
    const env = { ...ENV, CONSUL_HTTP_ADDR: `${host}:8500` };
    await promisify(execFile)(program!, words, { cwd: this.dir, env, timeout: WAIT_MS_MAX, maxBuffer: 2 ** 28 });
  }

  /** Starts an agent at the next place. */
  start(config: object, datacenter = "dc1"): Agent {
    const name = `agent-${this.#children.length}`;
    const place = this.#network.places[this.#children.length]!;
    const tokens = { agent: TOKEN, replication: TOKEN, ...(datacenter === "dc1" && { initial_management: TOKEN }) };
    const certificate = `${datacenter}-server-consul-0`;
    const defaults = {
      ca_file: "consul-agent-ca.pem",
      cert_file: `${certificate}.pem`,
      key_file: `${certificate}-key.pem`,
    };
    const settings = {
      node_name: name,
      datacenter,
      primary_datacenter: "dc1",
      data_dir: join(this.dir, name),
      bind_addr: place.address,
      client_addr: place.address,
      ports: { grpc: -1, grpc_tls: -1 },
      disable_update_check: true,
      retry_interval: "1s",
      retry_interval_wan: "1s",
      encrypt: KEY,
      tls: {
        defaults: { ...defaults, verify_outgoing: true },
        internal_rpc: { verify_incoming: true, verify_server_hostname: true },
      },
      acl: { enabled: true, default_policy: "deny", enable_token_replication: true, tokens },
      ...config,
    };
    writeFileSync(join(this.dir, `${name}.json`), JSON.stringify(settings));
    const command = [...place.enter, ...this.#command, "agent", `-config-file=${name}.json`];
    this.#children.push(new Subprocess().spawn(command, { cwd: this.dir, env: ENV, stdio: "ignore" }));
    return new Agent(place);
  }

  /** The addresses of all places. */
  get hosts(): string[] {
    return this.#network.places.map(({ address }) => address);
  }

  async close(): Promise<void> {
    await Promise.all(this.#children.map((child) => child.end()));
    await this.links.stop();
    this.#network.remove();
    rmSync(this.dir, { recursive: true, force: true, maxRetries: 5 });
  }
}

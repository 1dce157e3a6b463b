// Agents in this process with real ports on loopback, and the traffic that tries them.
import { mkdtempSync } from "node:fs";
import { connect } from "node:net";
import { join } from "node:path";
import { after } from "node:test";
import { type EmbeddedAgent, startAgent } from "../../../runtimes/node/index.ts";
import { eventually, temporaryDir } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";

/** Settings by their dotted keys. */
export type Flat = Readonly<Record<string, unknown>>;

/** Two configurations that differ only in the keys under test. `passes` must be true with one and false with the other. */
export interface Case {
  readonly open: Flat;
  readonly closed: Flat;
  passes(trial: Trial, settings: Flat): Promise<boolean>;
}

/** A case for one key. `undefined` leaves it unset. */
export const keyCase = (key: string, open: unknown, closed: unknown, passes: Case["passes"]): Case => ({
  open: { [key]: open },
  closed: { [key]: closed },
  passes,
});

export const ROOT = "aaaaaaaa-0000-4000-8000-000000000000";
export const ACLS: Flat = { "acl.enabled": true, "acl.default_policy": "deny", "acl.tokens.initial_management": ROOT };

const scratch = temporaryDir();
after(() => scratch.remove());
export const newDir = (): string => mkdtempSync(join(scratch.path, "d"));

export function nested(flat: Flat): Record<string, unknown> {
  const top: Record<string, unknown> = {};
  for (const [key, value] of Object.entries(flat)) {
    if (value === undefined) continue;
    const steps = key.split(".");
    steps.slice(0, -1).reduce((at, step) => (at[step] ??= {}) as typeof top, top)[steps.at(-1)!] = value;
  }
  return top;
}

const PORTS = [
  "http",
  "server",
  "serf_lan",
  "serf_wan",
  "https",
  "dns",
  "dns_tls",
  "grpc",
  "grpc_tls",
  "gateway",
] as const;
export type PortName = (typeof PORTS)[number];

interface Reply extends Pick<Response, "status" | "ok" | "headers"> {
  readonly text: string;
  // oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
  json(): any;
}

export interface Running {
  readonly ports: Readonly<Record<PortName, number>>;
  readonly dir: string;
  close(): Promise<void>;
  ask(line: string, body?: unknown, token?: string): Promise<Reply>;
}

/** The agents of one half of a case. */
export class Trial {
  readonly #agents: EmbeddedAgent[] = [];

  /** Starts a server that leads, unless `server` is false. A port that is `true` gets a free number, and `false` closes one. */
  async start(settings: Flat = {}, dir = newDir()): Promise<Running> {
    const free = await freePorts(PORTS.length);
    const ports = Object.fromEntries(PORTS.map((name, at) => [name, free[at]!])) as Running["ports"];
    const isOn = (name: PortName, at: number): boolean => Boolean(settings[`ports.${name}`] ?? at < 4);
    const isServer = settings["server"] !== false;
    const config = nested({
      node_name: isServer ? "s" : "c",
      server: true,
      bootstrap: isServer,
      bind_addr: "127.0.0.1",
      log_level: "error",
      leave_on_terminate: false,
      "performance.raft_multiplier": 1,
      "performance.rpc_hold_timeout": "200ms",
      ...settings,
      ...Object.fromEntries(PORTS.map((name, at) => [`ports.${name}`, isOn(name, at) ? ports[name] : -1])),
    });
    const agent = await startAgent({ dataDir: dir, config, cluster: true });
    this.#agents.push(agent);
    const ask: Running["ask"] = async (line, body, token) => {
      const [method, path] = line.split(" ") as [string, string];
      const url = `http://127.0.0.1:${ports.http}${path.startsWith("/") ? path : `/v1/${path}`}`;
      const init = {
        method,
        headers: { "x-consul-token": token ?? "", connection: "close" },
        body: JSON.stringify(body),
      };
      const reply = await fetch(url, init);
      const text = await reply.text();
      return { status: reply.status, ok: reply.ok, headers: reply.headers, text, json: () => JSON.parse(text) };
    };
    // The ports under test may be elsewhere, so this goes around them.
    const headers = { "x-consul-token": String(settings["acl.tokens.initial_management"] ?? "") };
    const isListed = async (): Promise<boolean> =>
      (await (await agent.fetch("/v1/catalog/service/consul", { headers })).text()).includes("ServiceID");
    const leads = async (): Promise<boolean> =>
      (await (await agent.fetch("/v1/status/leader")).text()).includes("127.0.0.1");
    if (isServer)
      await eventually("it leads", settings["acl.enabled"] === true && !headers["x-consul-token"] ? leads : isListed);
    return { ports, dir, ask, close: () => agent.close() };
  }

  /** Starts a client agent, and waits until it knows the server. */
  async client(server: Running, settings: Flat = {}): Promise<Running> {
    const client = await this.start({ server: false, retry_join: [`127.0.0.1:${server.ports.serf_lan}`], ...settings });
    await eventually("it has joined", async () =>
      (await client.ask("GET agent/members", undefined, ROOT)).text.includes('"Name":"s"'),
    );
    return client;
  }

  async stop(): Promise<void> {
    await Promise.all(this.#agents.map((agent) => agent.close()));
  }
}

/** Whether a request succeeds at a server that also has the settings of `base`. */
export const answers =
  (line: string, { base = {}, body, token }: { base?: Flat; body?: unknown; token?: string } = {}): Case["passes"] =>
  async (trial, settings) =>
    (await (await trial.start({ ...base, ...settings })).ask(line, body, token)).ok;

/** Whether a port accepts a connection. */
export function accepts(port: number, host = "127.0.0.1"): Promise<boolean> {
  const socket = connect(port, host);
  return new Promise<boolean>((done) => socket.on("connect", () => done(true)).on("error", () => done(false))).finally(
    () => socket.destroy(),
  );
}

/** A new token with these rules. */
export async function tokenWith(server: Running, Rules: string): Promise<{ SecretID: string; AccessorID: string }> {
  await server.ask("PUT acl/policy", { Name: "p", Rules }, ROOT);
  return (await server.ask("PUT acl/token", { Policies: [{ Name: "p" }] }, ROOT)).json();
}

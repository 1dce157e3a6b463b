// An agent, its services and their sidecars, as real processes on loopback.
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer as createHttpServer, type IncomingMessage, type ServerResponse } from "node:http";
import { type AddressInfo, connect, createServer, type Server, type Socket } from "node:net";
import { connect as connectTls } from "node:tls";
import type { LeafCertificate } from "../../../src/types/ca.ts";
import type { XdsClient, XdsClientDetail } from "../../../src/types/xds.ts";
import { type Envoy, ENVOY_FLAGS, envoyPath, runEnvoy } from "../../support/envoy.ts";
import { eventually } from "../../support/eventually.ts";
import { freePorts } from "../../support/ports.ts";
import {
  type AgentProcess,
  type AgentProcessOptions,
  type RuntimeName,
  startAgentProcess,
  toolCommand,
} from "../../support/process.ts";

/** A port that nothing uses. */
export const freePort = async (): Promise<number> => (await freePorts(1))[0]!;

/** A sidecar and the port of its public listener. */
export type Sidecar = Envoy & { readonly port: number };

/** One agent. `stop` ends all that was started through it. */
export class Site {
  readonly #runtime: RuntimeName;
  readonly #options: AgentProcessOptions;
  readonly #grpcPort: number;
  readonly #stops: (() => unknown)[] = [];
  readonly envoys: Envoy[] = [];
  /** More options for the sidecars that start from now on. */
  envoyFlags: readonly string[] = [];
  agent!: AgentProcess;

  private constructor(runtime: RuntimeName, options: AgentProcessOptions, grpcPort: number) {
    this.#runtime = runtime;
    this.#options = { ...options, args: [...(options.args ?? []), `-grpc-port=${grpcPort}`] };
    this.#grpcPort = grpcPort;
  }

  static async start(options: AgentProcessOptions = {}, runtime: RuntimeName = "node"): Promise<Site> {
    const site = new Site(runtime, options, await freePort());
    await site.startAgain();
    return site;
  }

  /** Starts the agent. After `agent.kill`, it has the same folder and ports. */
  async startAgain(): Promise<void> {
    this.agent = await startAgentProcess(toolCommand(this.#runtime), { ...this.#options, after: this.agent });
  }

  // oxlint-disable-next-line typescript/no-explicit-any -- tests read arbitrary fields
  async ask(method: string, path: string, body?: unknown): Promise<any> {
    const headers = { "X-Consul-Token": this.#options.token ?? "" };
    const reply = await fetch(`${this.agent.base}/v1/${path}`, { method, headers, body: JSON.stringify(body) });
    const text = await reply.text();
    assert.equal(reply.status, 200, `${method} ${path}: ${text}`);
    return text === "" ? null : JSON.parse(text);
  }

  async write(...entries: readonly object[]): Promise<void> {
    for (const entry of entries) await this.ask("PUT", "config", entry);
  }

  leaf(service: string): Promise<LeafCertificate> {
    return this.ask("GET", `agent/connect/ca/leaf/${service}`);
  }

  /** Listens until `stop`, and returns the port. */
  async serve(server: Server): Promise<number> {
    const sockets = new Set<Socket>();
    server.on("connection", (socket) => {
      sockets.add(socket);
      socket.on("error", () => {}).on("close", () => sockets.delete(socket));
    });
    this.#stops.push(() => [server.close(), sockets.forEach((socket) => socket.destroy())]);
    await once(server.listen(0, "127.0.0.1"), "listening");
    return (server.address() as AddressInfo).port;
  }

  /** Registers a service with a sidecar that has no checks, and returns the sidecar's port. `service.ID` is optional. */
  async register(service: { Name: string; ID?: string; [field: string]: unknown }, Proxy: object = {}, Port?: number) {
    Port ??= await freePort();
    const Check = { TTL: "1h", Status: "passing" };
    const Connect = { SidecarService: { Port, Proxy, Check } };
    await this.ask("PUT", "agent/service/register", { Address: "127.0.0.1", ...service, Connect });
    return Port;
  }

  /** Registers a service, and runs `connect envoy` for it. */
  async sidecar(
    service: Parameters<Site["register"]>[0],
    proxy: object = {},
    token = this.#options.token,
  ): Promise<Sidecar> {
    return this.envoyFor(service.ID ?? service.Name, await this.register(service, proxy), token);
  }

  /** Runs `connect envoy` for a registered service, whose sidecar has this port. */
  async envoyFor(id: string, port: number, token = this.#options.token): Promise<Sidecar> {
    const admin = await freePort();
    const words = [
      ...`connect envoy -sidecar-for ${id} -admin-bind 127.0.0.1:${admin}`.split(" "),
      `-envoy-binary=${envoyPath()}`,
      `-token=${token ?? ""}`,
      "--",
      ...ENVOY_FLAGS,
      "-l",
      "warn",
      ...this.envoyFlags,
      "--file-flush-interval-msec",
      "50",
    ];
    const env = {
      CONSUL_HTTP_ADDR: this.agent.base,
      CONSUL_GRPC_ADDR: `127.0.0.1:${this.#grpcPort}`,
    };
    const envoy = await runEnvoy([...toolCommand(this.#runtime), ...words], admin, env);
    this.envoys.push(envoy);
    await envoy.ready();
    return Object.assign(envoy, { port });
  }

  /** What the agent says about the sidecar of the service with this ID, or undefined while it is not connected. */
  async status(id: string): Promise<XdsClientDetail | undefined> {
    const clients: XdsClient[] = await this.ask("GET", "agent/xds/clients");
    const found = clients.findLast(({ Name }) => Name === `${id}-sidecar-proxy`);
    return found && this.ask("GET", `agent/xds/client/${found.ID}`);
  }

  /** Waits until `xds status` has such a problem for a sidecar. */
  async reports(id: string, effect: string, message: RegExp): Promise<void> {
    await eventually(`${id} reports ${message}`, async () =>
      (await this.status(id))?.Problems.some(({ Effect, Message }) => Effect === effect && message.test(Message)),
    );
  }

  /** Waits until all sidecars are connected and have accepted what the agent has for them. */
  async settled(): Promise<void> {
    const accepted = async () =>
      (await this.ask("GET", "agent/xds/clients")).filter(({ State }: XdsClient) => State === "accepted");
    await eventually("all sidecars are current", async () => (await accepted()).length === this.envoys.length);
  }

  async assertNothingRejected(): Promise<void> {
    for (const envoy of this.envoys) {
      assert.deepEqual(await envoy.rejections(), [], envoy.log());
      assert.doesNotMatch(envoy.log(), /rejected|deprecated/i);
    }
  }

  async stop(): Promise<void> {
    for (const stop of this.#stops) stop();
    await Promise.all([...this.envoys, this.agent].map((each) => each.stop()));
  }
}

/** Replies with its name, and with the path and the headers that it got. It also accepts WebSocket upgrades. */
export const httpApp = (name: string): Server =>
  createHttpServer({ keepAliveTimeout: 0 }, ({ url, headers }: IncomingMessage, reply: ServerResponse) => {
    if (url !== "/never") reply.end(JSON.stringify({ name, url, headers }));
  }).on("upgrade", (_, socket) =>
    socket.write("HTTP/1.1 101 Switching\r\nupgrade: websocket\r\nconnection: upgrade\r\n\r\n"),
  );

/** Sends its name before the client speaks, as a database does. Then it echoes. */
export const tcpApp = (name: string): Server =>
  createServer((socket) => {
    socket.write(name);
    socket.pipe(socket);
  });

/** Connects to a public listener with a service's certificate, or with none. */
export const dial = (
  port: number,
  leaf?: Pick<LeafCertificate, "CertPEM" | "PrivateKeyPEM">,
  more: object = {},
): Socket =>
  // These clients test what the listener accepts, so they need not verify it.
  connectTls({
    host: "127.0.0.1",
    port,
    cert: leaf?.CertPEM,
    key: leaf?.PrivateKeyPEM,
    rejectUnauthorized: false,
    ...more,
  });

/** Sends some text, or nothing, and returns the next bytes. It is "" if the connection ends first. */
export function exchange(socket: Socket, text: string = ""): Promise<string> {
  return new Promise((resolve) => {
    if (socket.destroyed) return resolve("");
    const done = (data?: unknown): void => {
      socket.off("data", done).off("close", done);
      resolve(Buffer.isBuffer(data) ? data.toString() : "");
    };
    if (socket.listenerCount("error") < 2) socket.on("error", () => {});
    socket.on("data", done).on("close", done);
    if (text !== "") socket.write(text);
  });
}

/** Like `exchange`, on a connection that it closes afterwards. A port stands for a plain connection to it. */
export async function firstBytes(to: Socket | number, text?: string): Promise<string> {
  const socket = typeof to === "number" ? connect(to, "127.0.0.1") : to;
  return exchange(socket, text).finally(() => socket.destroy());
}

/** A request exactly as given, since `fetch` would normalize it. */
export const rawRequest = (
  path: string,
  method = "GET",
  headers: readonly (readonly [string, string])[] = [],
): string =>
  `${method} ${path} HTTP/1.1\r\nhost: api\r\n${headers.map(([name, value]) => `${name}: ${value}\r\n`).join("")}\r\n`;

/** The status in the start of a reply, or 0. */
export const statusIn = (reply: string): number => Number(reply.slice(9, 12));

/** Calls a local listener. The status is 0 if the connection fails. */
export async function call(port: number, path = "/", init: RequestInit = {}) {
  try {
    const reply = await fetch(`http://127.0.0.1:${port}${path}`, { ...init, signal: AbortSignal.timeout(30_000) });
    const text = await reply.text();
    return { status: reply.status, text, ...(reply.ok && JSON.parse(text)) };
  } catch (error) {
    return { status: 0, text: String((error as Error).cause ?? error) };
  }
}

/** A `service-intentions` entry. A list stands for `Permissions`. */
export const intentions = (Name: string, sources: Record<string, string | object[]>, more: object = {}) => ({
  Kind: "service-intentions",
  Name,
  Sources: Object.entries(sources).map(([source, effect]) => ({
    Name: source,
    ...(typeof effect === "string" ? { Action: effect } : { Permissions: effect }),
  })),
  ...more,
});

/** A `service-defaults` entry. */
export const speaks = (Name: string, Protocol: string, more: object = {}) => ({
  Kind: "service-defaults",
  Name,
  Protocol,
  ...more,
});
